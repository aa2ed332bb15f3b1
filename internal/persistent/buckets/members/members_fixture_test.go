package members_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/members"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

// trio is a bucket with three folders and one plain database. Its keepers work only when a test lets them.
type trio struct {
	testing.TB
	buckettest.Files
	store   *objects.Store
	catalog bodies.Catalog
	// forcedAt is the time of the last forced move.
	forcedAt time.Time

	mu    sync.Mutex
	nodes []*trioNode // guarded by mu; replaced, never changed
}

// trioNode is one member, which the others reach without a network.
type trioNode struct {
	*folders.Dir
	name    wire.NodeName
	service *buckets.Service
	keeper  *members.Keeper

	isDown atomic.Bool
	// onOutage is called when a call finds the node down. It may be nil.
	onOutage func()
}

func (n *trioNode) outage() error {
	if !n.isDown.Load() {
		return nil
	}

	if n.onOutage != nil {
		n.onOutage()
	}
	return wire.Errorf(wire.CodeUnavailable, "node %s is down", n.name)
}

func (n *trioNode) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	if err := n.outage(); err != nil {
		return err
	}
	return n.Dir.Write(ctx, name, r, size)
}

func (n *trioNode) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	if err := n.outage(); err != nil {
		return nil, err
	}
	return n.Dir.Open(ctx, s)
}

func (n *trioNode) restart() { n.keeper = n.service.Members().NewKeeper(slog.New(slog.DiscardHandler)) }

func newTrio(t testing.TB, server *mysqltest.Server) *trio {
	t.Helper()
	b := &trio{TB: t}
	b.nodes = []*trioNode{b.newNode("n1"), b.newNode("n2"), b.newNode("n3")}

	dsn := buckettest.NewDatabase(t, server)
	row := b.row()
	backend, err := buckettest.Open(t, dsn, bodies.Bucket{
		ID: row.ID, Identity: row.Bodies.Identity, Creating: true, Members: b.members, ForcedAt: func() time.Time { return b.forcedAt },
		SpareLife: func() time.Duration { return time.Hour },
	})
	noError(t, err)
	b.store, b.catalog = objects.New(backend), sqlstore.CatalogOf(backend)

	for _, n := range b.nodes {
		b.place(n)
	}
	b.Files = buckettest.FilesOf(t, dsn, b.nodes[0].Dir)
	b.settle()
	return b
}

func (b *trio) newNode(name wire.NodeName) *trioNode {
	n := &trioNode{name: name, service: buckets.New(buckets.Config{
		Node: name, Dir: b.TempDir(), View: state.New().View, ReceiptsDir: b.TempDir(), Deployment: func() string { return "ours" },
		Catalogs: func(_ context.Context, _ wire.FrameDBID, f func(bodies.Catalog) error) error { return f(b.catalog) },
	})}
	b.Cleanup(n.service.Folders().ReleaseFolders)
	b.Cleanup(n.service.Close)

	n.Dir = n.service.Folders().Dir(rowOfMembers(n))
	n.restart()
	return n
}

func rowOfMembers(nodes ...*trioNode) *wire.PersistentInstance {
	row := &wire.PersistentInstance{ID: "corpus"}
	row.Copies, row.Bodies = 3, &wire.Bodies{Identity: "0123456789abcdef"}
	for _, n := range nodes {
		row.Members = append(row.Members, wire.StorageMember{Node: n.name})
	}
	return row
}

func (b *trio) all() []*trioNode {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.nodes
}

func (b *trio) row() *wire.PersistentInstance { return rowOfMembers(b.all()...) }

func (b *trio) members() (members []bodies.Member) {
	for _, n := range b.all() {
		members = append(members, bodies.Member{Node: n.name, Store: n, Recorder: n})
	}
	return members
}

func (b *trio) place(n *trioNode) { noError(b, n.keeper.Place(b.row(), false)) }

// move replaces a member by a new node, whose keeper has not run yet.
func (b *trio) move(i int, to wire.NodeName) *trioNode {
	next := b.newNode(to)

	b.mu.Lock()
	b.nodes = slices.Clone(b.nodes)
	b.nodes[i] = next
	b.mu.Unlock()

	b.place(next)
	return next
}

func (b *trio) round(n *trioNode) error { return n.keeper.Round(b.Context(), b.row()) }

// settle lets each keeper work once, and expects that it is then complete.
func (b *trio) settle() {
	b.Helper()
	for _, n := range b.all() {
		if err := b.round(n); err != nil || n.keeper.Files().Lacks != "" {
			b.Fatalf("%s: got %v and %+v, want a complete member", n.name, err, n.keeper.Files())
		}
	}
}

func (b *trio) put(key objects.Key) {
	b.Helper()
	_, err := b.store.Put(b.Context(), key, bytes.NewReader(contentOf(key)), objects.PutOptions{})
	noError(b, err)
}

func contentOf(key objects.Key) []byte { return testkit.Noise(string(key), buckettest.BodySize) }

func (b *trio) get(key objects.Key) ([]byte, error) {
	r, err := b.store.Get(b.Context(), key, objects.GetOptions{})
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func (b *trio) sweep() {
	b.Helper()
	_, err := b.store.Sweep(b.Context(), objects.SweepAges{Abandoned: objects.DefaultSweepAges().Abandoned})
	noError(b, err)
}

func (b *trio) fileOf(n *trioNode, key objects.Key) string {
	name := b.NameOf(b, string(key)).String()
	return filepath.Join(n.Path(), name[:2], name)
}

// wantFiles checks that each member's own folder has these objects with their records, and no other file.
func (b *trio) wantFiles(keys ...objects.Key) {
	b.Helper()
	for _, n := range b.all() {
		for _, key := range keys {
			if got, err := os.ReadFile(b.fileOf(n, key)); err != nil || !bytes.Equal(got, contentOf(key)) {
				b.Errorf("%s: got %d bytes and %v for %s, want its content", n.name, len(got), err, key)
			}
			if _, err := os.Stat(n.RecordPath(b.NameOf(b, string(key)))); err != nil {
				b.Errorf("%s: got %v, want the record of %s", n.name, err, key)
			}
		}

		if got := buckettest.Bodies(b, n.Path()); len(got) != len(keys) {
			b.Errorf("%s: got the files %v, want %d", n.name, got, len(keys))
		}
	}
}

// Damage implements objecttest.RawAccess.
func (b *trio) Damage(t testing.TB, key string) {
	for _, n := range b.all() {
		buckettest.FlipBit(t, b.fileOf(n, objects.Key(key)))
	}
}

// Hidden implements objecttest.RawAccess.
func (b *trio) Hidden(t testing.TB) (hidden int) {
	b.settle()
	for _, n := range b.all() {
		files := b.Files
		files.Dir = n.Dir
		hidden = max(hidden, files.Hidden(t))
	}
	return hidden
}
