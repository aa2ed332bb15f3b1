package localsources

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

const (
	isLocal  = `{"groups":true,"local_source":true}`
	notLocal = `{"groups":true}`
	size     = "8x8"
)

// camera is a source with a permanent group of the same name. It knows what that group must get.
type camera struct {
	t       *testing.T
	home    *node
	source  wire.SourceID
	length  int // of its frames
	numbers uint64

	waiting            []*frame
	acknowledged, lost int64
}

// frame is a frame that was written. A busy agent may decline any frame, so tests do not assume
// that one is local.
type frame struct {
	name        wire.FrameKey
	data        []byte
	local, lost bool
}

func (f *frame) key() string { return f.name.Data(size) }

func (n *node) camera(t *testing.T, metadata string, length int) *camera {
	return n.cameraOn(t, wire.ClusterName(n.name), metadata, length)
}

func (n *node) cameraOn(t *testing.T, cluster wire.ClusterName, metadata string, length int) *camera {
	c := &camera{t: t, home: n, source: wire.SourceID(strings.ToLower(path.Base(t.Name())) + "-" + n.name), length: length}
	api := n.db.Client()
	_, err := api.CreateMapping(t.Context(), c.source, wire.CreateMapping{NodeTag: wire.NodeTag(n.name), Cluster: cluster, Metadata: []byte(metadata)})
	must(t, err)
	_, err = api.CreateGroup(t.Context(), wire.CreateGroup{Name: wire.GroupName(c.source), Sources: []string{string(c.source)}, KeepLast: 1000})
	must(t, err)
	return c
}

func (c *camera) update(u wire.UpdateMapping) {
	c.t.Helper()
	_, err := c.home.db.Client().UpdateMapping(c.t.Context(), c.source, wire.NodeTag(c.home.name), u)
	must(c.t, err)
	testkit.Until(c.t, "the writer has the new mapping", func() error {
		_, m, err := c.home.db.Cluster(c.t.Context(), c.source)
		if u.Cluster != "" && m.Cluster != u.Cluster {
			return fmt.Errorf("%+v, %v", m, err)
		}
		return err
	})
}

// onMaster calls f with the master of the source's cluster until it succeeds.
func (c *camera) onMaster(f func(*redis.Client) error) {
	c.t.Helper()
	to := c.cluster()
	testkit.Until(c.t, "a call to Redis", func() error {
		rdb, err := to.Redis(c.t.Context())
		if err != nil {
			return err
		}
		return f(rdb)
	})
}

func (c *camera) cluster() *frames.Cluster {
	c.t.Helper()
	to, _, err := c.home.db.Cluster(c.t.Context(), c.source)
	must(c.t, err)
	return to
}

func (c *camera) inRedis(key string) bool {
	c.t.Helper()
	var n int64
	c.onMaster(func(rdb *redis.Client) (err error) {
		n, err = rdb.Exists(c.t.Context(), key).Result()
		return err
	})
	return n == 1
}

// next returns a frame whose bytes no other frame has.
func (c *camera) next() *frame {
	c.numbers++
	text := fmt.Appendf(nil, "%s %d;", c.source, c.numbers)
	return &frame{name: wire.NewFrameKey(c.source, 0, 0, c.numbers), data: bytes.Repeat(text, c.length/len(text)+1)[:c.length]}
}

// A writer stores a frame.
type writer func(*camera, *frame) error

func direct(c *camera, f *frame) error {
	_, err := c.home.db.PutFrame(c.t.Context(), f.name, map[string][]byte{size: f.data}, frames.PutOptions{})
	return err
}

func byPut(c *camera, f *frame) error {
	_, err := c.home.db.Client().WriteFrame(c.t.Context(), f.name, size, "", 1, f.data)
	return err
}

func (f *frame) forIngestion() ingest.Frame {
	return ingest.Frame{Key: f.name, Sizes: []ingest.Size{{Name: size, Data: f.data}}}
}

// send hands frames to ingestion in one request.
func (c *camera) send(level ingest.Level, all ...ingest.Frame) error {
	results, err := c.home.db.Client().Ingest(c.t.Context(), c.source, all, client.IngestOptions{Level: level})
	for _, r := range results {
		if r.Error != nil {
			return r.Error
		}
	}
	return err
}

func ingested(promise ingest.Promise) writer {
	return func(c *camera, f *frame) error { return c.send(ingest.Level{Promise: promise}, f.forIngestion()) }
}

// expect waits until a frame is stored, and notes that the group must get it.
func (c *camera) expect(f *frame) *frame {
	c.t.Helper()
	testkit.Until(c.t, f.key()+" is stored", testkit.Holds(func() bool { return c.inRedis(f.name.Count()) }))
	f.local, c.waiting = !c.inRedis(f.key()), append(c.waiting, f)
	return f
}

func (c *camera) write(w writer) *frame {
	c.t.Helper()
	f := c.next()
	must(c.t, w(c, f))
	return c.expect(f)
}

// writeLocal writes frames until one is local, and returns that.
func (c *camera) writeLocal(w writer) (f *frame) {
	c.t.Helper()
	testkit.Until(c.t, "a frame that is not in Redis", testkit.Holds(func() bool { f = c.write(w); return f.local }))
	return f
}

// loseLocal notes that the agent has lost the waiting frames.
func (c *camera) loseLocal() {
	for _, f := range c.waiting {
		f.lost = f.local
	}
}

func (c *camera) consume(at *node) *client.Consumer {
	c.t.Helper()
	at.catchUp(c.t, c.home)
	consumer, err := at.db.Consume(c.t.Context(), client.Consume{Sources: []string{string(c.source)}, Group: wire.GroupName(c.source), KeepLast: 1000, ManualAck: true})
	must(c.t, err)
	c.t.Cleanup(func() { consumer.Close() })
	return consumer
}

// check checks and acknowledges a delivery. It must be the next frame that is not lost, and
// report those that are.
func (c *camera) check(got *client.Frame) {
	c.t.Helper()
	var lost int64
	for ; c.waiting[0].lost; c.waiting = c.waiting[1:] {
		lost++
	}
	if want := c.waiting[0]; got.Key != want.key() || !bytes.Equal(got.Data, want.data) || got.Dropped != lost {
		c.t.Fatalf("got %s with %.40q after %d missed frames, want %s after %d", got.Key, got.Data, got.Dropped, want.key(), lost)
	}
	must(c.t, got.Ack(c.t.Context()))
	c.waiting, c.acknowledged, c.lost = c.waiting[1:], c.acknowledged+1, c.lost+lost
}

// drain consumes the waiting frames, of which the last must not be lost.
func (c *camera) drain(consumer *client.Consumer) {
	c.t.Helper()
	for len(c.waiting) > 0 {
		got, err := consumer.Take(patient(c.t), 1)
		must(c.t, err)
		c.check(got[0])
	}
}

// counts returns the group's counts on all clusters.
func (c *camera) counts() (sum wire.GroupSource) {
	c.t.Helper()
	list, err := c.home.db.Client().Groups(c.t.Context(), "")
	must(c.t, err)
	for _, g := range list.Groups {
		for _, s := range g.Sources {
			if string(g.Name) == string(c.source) {
				sum = wire.GroupSource{Acknowledged: sum.Acknowledged + s.Acknowledged, Lost: sum.Lost + s.Lost, Waiting: sum.Waiting + s.Waiting,
					Pending: sum.Pending + s.Pending, Dropped: sum.Dropped + s.Dropped, Failed: sum.Failed + s.Failed}
			}
		}
	}
	return sum
}

// balance checks that each frame is counted as acknowledged or lost.
func (c *camera) balance() {
	c.t.Helper()
	testkit.Until(c.t, "the counts add up", func() error {
		if got, want := c.counts(), (wire.GroupSource{Acknowledged: c.acknowledged, Lost: c.lost}); got != want {
			return fmt.Errorf("got %+v, want %+v", got, want)
		}
		return nil
	})
}

// readers returns the ways to read a key through a node. A missing key gives ErrNotFound.
func (c *camera) readers(at *node) map[string]func(key string) ([]byte, error) {
	ctx := c.t.Context()
	first := func(all []frames.Frame) ([]byte, error) {
		if all[0].Missing {
			return nil, wire.ErrNotFound
		}
		return bytes.Clone(all[0].Data), nil
	}
	missingIf := func(word string, err error) error {
		if err != nil && strings.Contains(err.Error(), word) {
			return wire.ErrNotFound
		}
		return err
	}
	return map[string]func(string) ([]byte, error){
		"GetFramesFrom": func(key string) ([]byte, error) {
			batch, err := at.db.GetFramesFrom(ctx, c.source, []string{key})
			if err != nil {
				return nil, err
			}
			defer batch.Release()
			return first(batch.Frames)
		},
		"ViewFrames": func(key string) ([]byte, error) {
			view, err := at.db.ViewFrames(ctx, c.source, []string{key}, client.ViewOptions{Fresh: true})
			if err != nil {
				return nil, err
			}
			defer view.Release()
			return first(view.Frames)
		},
		"HTTP": func(key string) ([]byte, error) { return at.db.Client().ReadFrame(ctx, c.source, "", key) },
		"frame get": func(key string) ([]byte, error) {
			data, err := at.command(c.t, "frame", "get", string(c.source), key)
			return data, missingIf("exit status 3", err)
		},
		"Python": func(key string) ([]byte, error) {
			data, err := at.python(c.t, "out.write(db.get(args[0]).data)", key)
			return data, missingIf("NotFoundError", err)
		},
	}
}

// wantByKey checks what all readers get through a node. want is nil for a missing key.
func (c *camera) wantByKey(at *node, key string, want []byte) {
	c.t.Helper()
	at.catchUp(c.t, c.home)
	for name, read := range c.readers(at) {
		if got, err := read(key); !bytes.Equal(got, want) || (want == nil) != errors.Is(err, wire.ErrNotFound) {
			c.t.Errorf("%s at %s reads %s as %.40q, %v; want %.40q", name, at.name, key, got, err, want)
		}
	}
}
