package damage

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

type locator struct{ socket string }

func (l locator) Locate(_ context.Context, id wire.FrameDBID) (pool.Place, error) {
	return pool.Place{Kind: wire.KindStorage, ID: id, Socket: l.socket, User: "root", Passwords: []string{""}, Database: "framedb"}, nil
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectFindings(t *testing.T, damaged *Objects, keys ...string) {
	t.Helper()
	persistent := func(id wire.FrameDBID) (*wire.PersistentInstance, bool) {
		return &wire.PersistentInstance{ID: id}, true
	}
	got := damaged.Findings(persistent, nil)
	if len(got) != len(keys) {
		t.Fatalf("got %+v, want findings for %q", got, keys)
	}
	for i, key := range keys {
		if !strings.Contains(got[i].What, fmt.Sprintf("%q", key)) || got[i].Storage != "disk" {
			t.Errorf("got %+v, want a finding for %q of disk", got[i], key)
		}
	}
}

func TestDamagedObjectIsAFindingUntilItIsMended(t *testing.T) {
	ctx, server := t.Context(), mysqltest.Start(t)
	db, err := sql.Open("mysql", server.SocketDSN())
	check(t, err)
	defer db.Close()

	var damaged Objects
	instances := pool.New(pool.Config{Locator: locator{server.Socket}, ObserveObject: damaged.ObserveObject})
	defer instances.Close()
	store := instances.Store("disk")
	put := func(key objects.Key) {
		_, err := store.Put(ctx, key, bytes.NewReader(make([]byte, 20_000)), objects.PutOptions{})
		check(t, err)
	}

	for _, key := range []objects.Key{"a", "b", "c"} {
		put(key)
	}
	_, err = db.Exec("UPDATE data_table SET data = LEFT(data, 16330)")
	check(t, err)

	_, _, errA := store.ReadAll(ctx, "a", objects.MaxSize)
	_, errB := store.Stat(ctx, "b")
	_, errC := store.Stat(ctx, "c")
	for _, err := range []error{errA, errB, errC} {
		if !errors.Is(err, wire.ErrCorrupt) {
			t.Errorf("got %v, want ErrCorrupt", err)
		}
	}
	read := damaged.check(ctx, instances.Store, nil)
	expectFindings(t, &damaged, "a", "b", "c")
	if again := damaged.check(ctx, instances.Store, read); len(read) != 3 || !maps.Equal(again, read) {
		t.Errorf("got the reads %v and then %v, want one of each object", read, again)
	}

	put("a")
	check(t, store.Delete(ctx, "b", objects.Condition{}))
	expectFindings(t, &damaged, "c")

	_, err = db.Exec("DELETE FROM data_table") // as if through another agent
	check(t, err)
	damaged.check(ctx, instances.Store, read)
	expectFindings(t, &damaged)
}

func TestDamagedObjectStaysAFindingWhileItsDatabaseIsDown(t *testing.T) {
	var damaged Objects
	damaged.ObserveObject("disk", "a", wire.ErrCorrupt)
	damaged.ObserveObject("disk", "a", wire.ErrUnavailable)
	expectFindings(t, &damaged, "a")
}
