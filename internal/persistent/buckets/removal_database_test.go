package buckets_test

import (
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// startRefusingServer answers each connection with MySQL's error 1045. The servers of mysqltest have no
// accounts, so they accept any password.
func startRefusingServer(t *testing.T) sqlstore.Server {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)

	var serving sync.WaitGroup
	serving.Go(func() {
		const refusal = "\xff\x15\x04Access denied"
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Write(append([]byte{byte(len(refusal)), 0, 0, 0}, refusal...))
			conn.Close()
		}
	})
	t.Cleanup(func() {
		listener.Close()
		serving.Wait()
	})

	return sqlstore.Server{Address: listener.Addr().String(), User: "root", Database: "framedb"}
}

func TestRemovalOwnsOnlyTheDatabaseOfItsIdentity(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := buckettest.StartDatabase(t)

	unstamped := newInStore(t, server, false)
	empty := newInStore(t, server, false)
	empty.ready()
	filled := newInStore(t, server, false)
	noError(t, buckettest.PutNoise(t.Context(), filled.ready(), "a", 10))
	refusing := startRefusingServer(t)

	own, other := filled.row.Bodies.Identity, "ffffffffffffffff"
	for _, c := range []struct {
		name                    string
		identity                string
		wasReady                bool
		running                 *sqlstore.Server
		ifLabeled, ifNotLabeled buckets.Fate
	}{
		{"its own", own, true, &filled.at, buckets.Delete, buckets.Delete},
		{"its own, never ready", own, false, &empty.at, buckets.Delete, buckets.Delete},
		{"its own, from before it was created again", own, false, &filled.at, buckets.Keep, buckets.Keep},
		{"another bucket's", other, true, &filled.at, buckets.Keep, buckets.Keep},
		{"another bucket's, never ready", other, false, &empty.at, buckets.Keep, buckets.Keep},
		{"without a stamp", own, false, &unstamped.at, buckets.Delete, buckets.Keep},
		{"stopped", own, true, nil, buckets.Delete, buckets.SetAside},
		{"stopped, never ready", own, false, nil, buckets.Delete, buckets.Keep},
		{"with another password", own, true, &refusing, buckets.Delete, buckets.Keep},
	} {
		row := &wire.PersistentInstance{ID: "corpus"}
		row.Bodies = &wire.Bodies{Store: "ceph", Identity: c.identity}
		if c.wasReady {
			row.Status.ObservedGeneration = 1
		}

		for isLabeled, want := range map[bool]buckets.Fate{true: c.ifLabeled, false: c.ifNotLabeled} {
			if got := filled.service.FateOfDatabase(t.Context(), row, isLabeled, c.running); got != want {
				t.Errorf("%s, labeled %v: got %v, want %v", c.name, isLabeled, got, want)
			}
		}
	}
}

func TestRemovalOfAPlainInstanceKeepsAStampedDatabase(t *testing.T) {
	t.Parallel()
	server := buckettest.StartDatabase(t)
	unstamped, stamped := newInStore(t, server, false), newInStore(t, server, false)
	stamped.ready()

	for running, want := range map[*sqlstore.Server]buckets.Fate{
		&stamped.at: buckets.Keep, &unstamped.at: buckets.Delete, nil: buckets.Delete,
	} {
		if got := buckets.FateOfPlainDatabase(t.Context(), "corpus", running); got != want {
			t.Errorf("%+v: got %v, want %v", running, got, want)
		}
	}
}

func TestRemovalKeepsTheStoppedDatabaseOfBodiesThatItKeeps(t *testing.T) {
	t.Parallel()
	service, row := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir()}), buckettest.RowOn("n1")
	row.Status = wire.StorageStatus{}

	dir := service.Folders().Dir(row)
	noError(t, dir.Create())
	noError(t, os.WriteFile(filepath.Join(dir.Path(), "00", bodies.Name{}.String()), nil, 0o444))

	if service.FateOfDatabase(t.Context(), row, true, nil) != buckets.Keep {
		t.Error("got the database as the removal's own, want it kept with the bodies")
	}
}
