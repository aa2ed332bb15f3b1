package recorder

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

func TestRoomMakerDeletesLittleMoreThanWaits(t *testing.T) {
	const waiting = 5 << 20
	var m roomMaker
	began := time.Now()

	// No room appears for an hour.
	for passed := time.Duration(0); passed < time.Hour; passed += time.Second {
		if due := m.due(waiting, began.Add(passed)); due > 0 {
			m.freed, m.freedAt = m.freed+due, began.Add(passed)
		}
		if passed < roomDelay && m.freed != waiting {
			t.Fatalf("got %d deleted bytes after %v, want those that wait", m.freed, passed)
		}
	}
	if m.freed != waiting+maxSurplus {
		t.Errorf("got %d deleted bytes, want %d", m.freed, waiting+maxSurplus)
	}
}

func TestRoomMakerDeletesAgainAfterUpload(t *testing.T) {
	const segment = 5 << 20
	now := time.Now()
	m := roomMaker{freed: segment, freedAt: now}

	m.uploaded(segment)
	if got := m.due(segment, now); got != segment {
		t.Errorf("got %d bytes to delete, want the %d of the next segment", got, segment)
	}
}

func TestRoomIsMadeOnlyWhereSpaceReturns(t *testing.T) {
	var mariadb, embedded, onTiKV, external wire.PersistentInstance
	mariadb.Status.Engine = wire.EngineMariaDB
	embedded.Status.Engine = wire.EngineTiDB
	onTiKV.Status.Engine, onTiKV.Status.Ready.TiKV = wire.EngineTiDB, 1
	external.External = new(wire.ExternalStorage)

	for p, want := range map[*wire.PersistentInstance]bool{&mariadb: true, &embedded: false, &onTiKV: true, &external: false} {
		if got := gainsRoom(p); got != want {
			t.Errorf("%+v: got %v, want %v", p, got, want)
		}
	}
}

func testFullDisk(fx *fixture) {
	s := state.New()
	command, err := state.Encode(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t"}}, "", time.Now())
	check(fx.T, err)
	if result := s.Apply(1, command); result.Err != nil {
		fx.Fatal(result.Err)
	}
	fx.cfg.View = s.View

	r, to := New(fx.cfg), wire.IngestRecord{Instance: "archive"}
	fx.writeSegments(r, to, 2).End()
	r.Flush(fx.Context())
	fx.awaitStored(0, 1)

	_, err = fx.database.SetRoom(fx.Context(), sqlstore.Disk{})
	check(fx.T, err)
	testkit.Until(fx, "puts are refused", testkit.Holds(func() bool {
		_, err := fx.cfg.Store("").Put(fx.Context(), "probe", strings.NewReader("x"), objects.PutOptions{})
		return errors.Is(err, wire.ErrDiskFull)
	}))

	fx.videos = fx.videos[2:]
	fx.writeSegments(r, to, 1).End()
	fx.run(r, spool.NewQuota(1<<20))
	fx.awaitFinding(r, "fit on the disk")

	_, err = fx.database.SetRoom(fx.Context(), sqlstore.Disk{Free: 1 << 30})
	check(fx.T, err)
	fx.awaitStored(1, 2)
}
