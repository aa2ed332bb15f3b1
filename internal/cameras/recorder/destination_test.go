package recorder

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// set is the set "archive" of real buckets with external databases, as the node "n" sees it.
type set struct {
	*fixture
	store   *storetest.Store
	buckets map[wire.FrameDBID]*buckettest.Bucket
	alive   map[wire.NodeName]bool
}

func newSet(fx *fixture) *set {
	s := &set{fixture: fx, store: storetest.New(), buckets: map[wire.FrameDBID]*buckettest.Bucket{}, alive: map[wire.NodeName]bool{}}
	fx.cfg.View = s.store.View
	fx.cfg.Alive = func() map[wire.NodeName]bool { return s.alive }
	fx.cfg.Store = func(id wire.FrameDBID) *objects.Store { return s.buckets[id].Store }
	fx.cfg.Usage = func(ctx context.Context, p *wire.PersistentInstance) (float64, float64, error) {
		b := s.buckets[p.ID]
		used, err := b.Backend.Usage(ctx)
		return float64(used), float64(b.Config.Limit), err
	}
	return s
}

// add creates the ready member of a live node. A size of 0 means none.
func (s *set) add(node wire.NodeName, size int64) wire.FrameDBID {
	id := wire.FrameDBID("archive-" + node)
	s.buckets[id] = buckettest.New(s, s.server, func(b *bodies.Bucket) { b.Limit = size })
	s.alive[node] = true

	spec := wire.StorageSpec{NodeTag: "t", Exclusive: true, External: &wire.ExternalStorage{Address: "127.0.0.1:1"}}
	spec.Bodies = &wire.Bodies{Node: node, Set: "archive", Identity: fmt.Sprintf("%016x", len(s.buckets))}
	if size > 0 {
		spec.Bodies.Size = fmt.Sprint(size)
	}
	s.store.Must(s, state.RegisterNode{Node: wire.Node{Name: node, Tags: []wire.NodeTag{"t"}}}, state.CreateStorage{ID: id, Spec: spec},
		state.ReportStorage{ID: id, Status: wire.StorageStatus{Phase: wire.PhaseReady}})
	return id
}

// write leaves the segment of one second on the disk.
func (s *set) write(r *Recorder, second int) {
	one := *s.fixture
	one.videos = s.videos[second:]
	one.writeSegments(r, wire.IngestRecord{Instance: "archive"}, 1).End()
}

func testSet(fx *fixture) {
	s := newSet(fx)
	first, second := s.add("a", 0), s.add("b", 0)
	r := New(fx.cfg)

	// A node without a member uses one whose node lives.
	for i, id := range []wire.FrameDBID{first, second} {
		s.alive["a"], s.alive["b"] = id == first, id == second
		s.write(r, i)
		r.Flush(fx.Context())
		fx.awaitStoredIn(id, i)
		fx.awaitFinding(r, "node n has no bucket of the set archive, and records into "+string(id))
	}

	// What waits goes to the member that the node has by then.
	s.write(r, 2)
	own := s.add("n", 0)
	r.Flush(fx.Context())
	fx.awaitStoredIn(own, 2)
	if got := r.Findings(); len(got) > 0 {
		fx.Errorf("got %v, want no finding", got)
	}

	s.write(r, 3)
	s.store.Must(fx, state.RemoveStorage{ID: own})
	r.Flush(fx.Context())
	fx.awaitStoredIn(second, 1, 3)
}

func (s *set) largestSegment() int64 {
	return int64(len(slices.MaxFunc(s.videos, func(a, b []byte) int { return len(a) - len(b) })))
}

// The size has room for three segments, and nine tenths of it for two.
func testBucketTrimming(fx *fixture) {
	s := newSet(fx)
	id := s.add("n", 3*s.largestSegment())
	bucket, _ := fx.cfg.View().Persistent(id)
	r := New(fx.cfg)

	for second := range fx.videos {
		s.write(r, second)
		r.Flush(fx.Context())
		check(fx.T, r.trim(fx.Context(), bucket))
	}
	fx.awaitStoredIn(id, 2, 3)
	fx.awaitFinding(r, "fit into bucket archive-n")
}

// Segments may come faster than the owner trims. This node owns nothing.
func testBucketAtItsSize(fx *fixture) {
	s := newSet(fx)
	id := s.add("n", 2*s.largestSegment())
	r := New(fx.cfg)
	fx.run(r, spool.NewQuota(1<<30))

	for second := range fx.videos {
		s.write(r, second)
		fx.awaitDiskEmpty()
	}
	if got := fx.storedIn(id); len(got) > 2 || !slices.Contains(got, 3) {
		fx.Errorf("got the seconds %v, want the newest", got)
	}
	fx.awaitFinding(r, "fit into bucket archive-n")
}

// smallDisk has room for two bodies.
type smallDisk struct {
	bodies.Store
	files func() int
}

func (d smallDisk) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	if d.files() >= 2 {
		return wire.Errorf(wire.CodeDiskFull, "the disk is full")
	}
	return d.Store.Write(ctx, name, r, size)
}

func testBucketFullDisk(fx *fixture) {
	// Null packets make each segment a file.
	const packet = 188
	padding := bytes.Repeat(append([]byte{0x47, 0x1f, 0xff, 0x10}, make([]byte, packet-4)...), bodies.MaxInline/packet)
	fx.videos = slices.Clone(fx.videos)
	for i, data := range fx.videos {
		fx.videos[i] = slices.Concat(data[:packet], padding, data[packet:])
	}

	s := newSet(fx)
	id := s.add("n", 0)
	s.buckets[id] = buckettest.New(fx, fx.server, func(b *bodies.Bucket) {
		b.Store = smallDisk{b.Store, func() int { return len(buckettest.Bodies(fx, s.buckets[id].Dir.Path())) }}
	})
	r := New(fx.cfg)
	fx.run(r, spool.NewQuota(1<<30))

	for second := range 3 {
		s.write(r, second)
		fx.awaitDiskEmpty()
	}
	fx.awaitStoredIn(id, 1, 2)
	fx.awaitFinding(r, "fit on the disk of bucket archive-n")
}
