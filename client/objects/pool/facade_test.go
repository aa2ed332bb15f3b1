package pool_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/pool"
	"github.com/framedb/framedb/client/objects/sqlstore"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

// locator leads to one database, as a program's own would.
type locator struct{ sqlstore.Server }

func (l locator) Locate(_ context.Context, id wire.FrameDBID) (pool.Place, error) {
	return pool.Place{
		ID: id, Kind: wire.KindStorage, Socket: l.Socket, User: l.User, Passwords: []string{""}, Database: l.Database,
	}, nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// It uses only the public packages, as a program that was written for a release does.
func TestFacadesServeEarlierPrograms(t *testing.T) {
	ctx, database := t.Context(), mysqltest.Start(t)
	server := sqlstore.Server{Socket: database.Socket, User: "root", Database: "earlier"}

	instances := pool.New(pool.Config{Locator: locator{server}, MaxOpen: 1})
	defer instances.Close()
	_, err := instances.Store("disk").Put(ctx, "a", strings.NewReader("bytes"), objects.PutOptions{})
	must(t, err)

	reader, err := instances.Store("disk").Get(ctx, "a", objects.GetOptions{})
	must(t, err)
	if _, err := instances.Usage(ctx, "other"); !errors.Is(err, wire.ErrOverloaded) || instances.Open() != 1 {
		t.Errorf("got %v with %d open instances, want MaxOpen to refuse a second", err, instances.Open())
	}
	must(t, reader.Close())

	connector, err := sqlstore.Connector(server.DSN())
	must(t, err)
	byConnector, err := sqlstore.Open(ctx, sqlstore.Config{Connector: connector})
	must(t, err)
	defer byConnector.Close()
	byServer, err := sqlstore.OpenServer(ctx, server, sqlstore.Config{Exclusive: true})
	must(t, err)
	defer byServer.Close()

	database.Exec("UPDATE earlier.data_table SET data = 'changed'")
	if info, err := objects.New(byConnector).Stat(ctx, "a"); err != nil || !info.Foreign {
		t.Errorf("got %+v and %v, want the changed row as foreign", info, err)
	}
	if _, err := objects.New(byServer).Stat(ctx, "a"); !errors.Is(err, wire.ErrCorrupt) {
		t.Errorf("got %v, want Exclusive to report the changed row", err)
	}
}
