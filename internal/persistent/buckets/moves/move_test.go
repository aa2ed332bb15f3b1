package moves

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/peers"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// moving is a bucket on its way from n1 to n2. Each stage works only when a test lets it.
type moving struct {
	*testing.T
	raft     *storetest.Store
	from, to *Service
	alive    map[wire.NodeName]bool
	// garbles says that the network changes a byte of each file.
	garbles bool
}

const movingIdentity = "0123456789abcdef"

func newMoving(t *testing.T) *moving {
	m := &moving{T: t, raft: storetest.New(), alive: map[wire.NodeName]bool{"n1": true, "n2": true}}
	server := httptest.NewServer(http.HandlerFunc(m.serveFolder))
	t.Cleanup(server.Close)

	newNode := func(name wire.NodeName) *Service {
		m.raft.Must(t, state.RegisterNode{Node: wire.Node{Name: name, Address: server.Listener.Addr().String()}})
		return m.newService(name, func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		})
	}
	m.from, m.to = newNode("n1"), newNode("n2")
	m.begin()

	m.must(m.folder(m.from).Create())
	m.write(m.from, map[string]string{"00/kept": "body", "01/growing": "half", "02/deleted": "body", "database/data/rows": "first"})
	return m
}

// newService returns a node on which each database is damaged.
func (m *moving) newService(name wire.NodeName, dial func(context.Context, string) (net.Conn, error)) *Service {
	pool := new(buffers.Pool)
	disk := folders.New(folders.Config{Node: name, Dir: m.TempDir(), View: m.raft.View, Buffers: pool})
	others := peers.New(peers.Config{View: m.raft.View, Dial: dial, Buffers: pool})
	m.Cleanup(others.Close)
	damaged := func(context.Context, wire.FrameDBID, func(bodies.Catalog) error) error { return wire.ErrCorrupt }

	return New(Config{
		Node: name, View: m.raft.View, Raft: m.raft, Logger: slog.New(slog.DiscardHandler), Folders: disk, Peers: others,
		Checks: checks.New(checks.Config{Node: name, View: m.raft.View, Folders: disk, Catalogs: damaged}),
		Alive:  func() map[wire.NodeName]bool { return m.alive },
	})
}

// begin creates the bucket in Raft, and begins its move.
func (m *moving) begin() {
	spec := wire.StorageSpec{Exclusive: true, Bodies: &wire.Bodies{Node: "n1", Identity: movingIdentity}}
	m.raft.Must(m, state.CreateStorage{ID: "corpus", Spec: spec, Password: "own"})
	m.raft.Must(m, state.MoveBucket{ID: "corpus", CreateIndex: m.row().CreateIndex, Move: &wire.BucketMove{From: "n1", To: "n2", Stage: wire.MoveCopying}})
}

// serveFolder stands in for the route of the old node.
func (m *moving) serveFolder(w http.ResponseWriter, r *http.Request) {
	dir := m.folder(m.from)
	file, err := dir.OpenBelow(r.URL.Query().Get("path"))
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	defer file.Close()

	data, err := io.ReadAll(file)
	if err == nil {
		sum := objects.SumOf(data)
		if m.garbles {
			data[0]++
		}
		w.Header().Set("Content-Length", strconv.Itoa(len(data)+len(sum)))
		w.Write(append(data, sum[:]...))
	} else if entries, err := dir.List(file); err == nil {
		json.NewEncoder(w).Encode(entries)
	} else {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (m *moving) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func (m *moving) row() *wire.PersistentInstance {
	row, _ := m.raft.View().Persistent("corpus")
	return row
}

func (m *moving) folder(s *Service) folders.Folder {
	return s.cfg.Folders.FolderOf("corpus", movingIdentity)
}

func (m *moving) write(s *Service, files map[string]string) {
	for name, text := range files {
		path := filepath.Join(m.folder(s).Path(), name)
		m.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)))
	}
}

func (m *moving) files(s *Service) map[string]string {
	files, folder := map[string]string{}, os.DirFS(m.folder(s).Path())
	_ = fs.WalkDir(folder, ".", func(name string, _ fs.DirEntry, _ error) error { // a missing folder has no files
		if data, err := fs.ReadFile(folder, name); err == nil && name != "moving" {
			files[name] = string(data)
		}
		return nil
	})
	return files
}

func (m *moving) advance(stages ...wire.MoveStage) {
	for _, stage := range stages {
		m.raft.Must(m, state.NextMove(m.row(), stage, ""))
	}
}

// step lets a node work once, and expects that the move is then in a stage. That is "" after its end.
func (m *moving) step(s *Service, want wire.MoveStage) {
	m.Helper()
	err := (&moveStage{Service: s, row: m.row(), folder: m.folder(s)}).step(m.Context())

	var got wire.BucketMove
	if move := m.row().Move; move != nil {
		got = *move
	}
	if got.Stage != want {
		m.Fatalf("%s: got %+v and %v, want the stage %q", s.cfg.Node, got, err, want)
	}
}

func TestMoveCopiesWhatHasChangedSinceAFailedPause(t *testing.T) {
	t.Parallel()
	m := newMoving(t)
	m.step(m.to, wire.MoveCopying) // it waits, because no owner calls the bucket ready
	m.advance(wire.MovePausing, wire.MovePaused)

	m.raft.Refuse(wire.ErrUnavailable)
	m.step(m.to, wire.MovePaused)
	m.raft.Refuse(nil)
	m.alive["n2"] = false
	m.step(m.from, wire.MoveCopying)

	m.alive["n2"] = true
	m.step(m.to, wire.MoveCopying)
	m.write(m.from, map[string]string{"01/growing": "half and half", "03/new": "body", "database/data/rows": "later"})
	m.write(m.to, map[string]string{"database/data/rows": "first"}) // its size says nothing
	m.must(os.Remove(filepath.Join(m.folder(m.from).Path(), "02/deleted")))
	m.advance(wire.MovePausing, wire.MovePaused)
	m.step(m.to, wire.MoveChecking)

	if got, want := m.files(m.to), m.files(m.from); !maps.Equal(got, want) {
		t.Errorf("got the files %v, want %v", got, want)
	}
}

func TestMoveDoesNotSwitchToAWrongCopy(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*moving){
		"garbled bytes": func(m *moving) { m.garbles = true },
		"no marker":     func(m *moving) { m.must(os.Remove(filepath.Join(m.folder(m.from).Path(), folders.MarkerFile))) },
		"a symlink":     func(m *moving) { m.must(os.Symlink("00", filepath.Join(m.folder(m.from).Path(), "linked"))) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMoving(t)
			fault(m)
			m.advance(wire.MovePausing, wire.MovePaused)
			m.step(m.to, wire.MoveCopying)
		})
	}
}

func TestMoveKeepsTheOldFolderWhileTheNewNodeIsDown(t *testing.T) {
	t.Parallel()
	m := newMoving(t)
	m.advance(wire.MovePausing, wire.MovePaused, wire.MoveChecking, wire.MoveCleaning)

	m.alive["n2"] = false
	m.step(m.from, wire.MoveCleaning)
	if len(m.files(m.from)) == 0 {
		t.Error("got no old folder, which may be the only one")
	}

	m.alive["n2"] = true
	m.step(m.from, "")
	if got := m.files(m.from); len(got) > 0 {
		t.Errorf("got the old files %v, want none", got)
	}
}

func TestMoveKeepsTheOldFolderIfTheNewOneFailsItsCheck(t *testing.T) {
	t.Parallel()
	m := newMoving(t)
	m.advance(wire.MovePausing, wire.MovePaused)
	m.step(m.to, wire.MoveChecking)

	ready := *m.row()
	ready.Status.Phase = wire.PhaseReady
	m.must((&moveStage{Service: m.to, row: &ready, folder: m.folder(m.to)}).check(t.Context()))
	if got := m.row().Move; got != nil {
		t.Errorf("got %+v, want a move that has ended without its cleaning", got)
	}
}

func TestMoveOverwritesNoFolderThatItHasNotMade(t *testing.T) {
	t.Parallel()
	m := newMoving(t)
	m.write(m.to, map[string]string{"00/other": "body"})
	m.advance(wire.MovePausing, wire.MovePaused)
	m.step(m.to, wire.MoveCopying)

	if got := m.files(m.to); len(got) != 1 || got["00/other"] != "body" {
		t.Errorf("got the files %v, want only the one that was there", got)
	}
}

func TestMoveThatRaftHasLostLeavesOnlyAWholeCopy(t *testing.T) {
	t.Parallel()
	for _, isWhole := range []bool{false, true} {
		m := newMoving(t)
		m.advance(wire.MovePausing, wire.MovePaused)
		m.step(m.to, wire.MoveChecking)
		if !isWhole {
			m.must(os.Remove(filepath.Join(m.folder(m.to).Path(), folders.MarkerFile)))
		}

		m.to.cfg.View = storetest.New().View
		m.must(m.to.dropAbandonedCopies(t.Context()))
		if got := m.files(m.to); (len(got) > 0) != isWhole {
			t.Errorf("got the files %v of a copy that is whole: %v", got, isWhole)
		}
	}
}

func TestMoveEndsAPauseInWhichTheNewNodeStalls(t *testing.T) {
	t.Parallel()
	m := newMoving(t)
	m.advance(wire.MovePausing, wire.MovePaused)
	fetchedLongAgo := func() { m.from.moveProgress.Store(m.row().ID, &moveProgress{at: time.Now().Add(-2 * stallTimeout)}) }

	fetchedLongAgo()
	m.from.NoteFetch("corpus")
	m.step(m.from, wire.MovePaused)

	fetchedLongAgo()
	m.step(m.from, wire.MoveCopying)
	if got := m.row().Move.Reason; !strings.Contains(got, "node n2 made no progress") {
		t.Errorf("got the reason %q, want one that names the new node", got)
	}
}
