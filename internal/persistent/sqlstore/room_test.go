package sqlstore_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// All clients together stay within the room, and deleting objects makes room for small and
// large ones although the files keep their size.
func TestQuotaLimitsPuts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dsn := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0").Database()
	agent := open(t, dsn, sqlstore.Config{})
	const large, minFree = 10 << 20, 256 << 20
	put := func(key string, size int) error { // as a new process
		b := open(t, dsn, sqlstore.Config{})
		defer b.Close()
		_, err := objects.New(b).Put(t.Context(), objects.Key(key), bytes.NewReader(make([]byte, size)), objects.PutOptions{})
		return err
	}
	setRoom := func(free int64) {
		if _, err := agent.SetRoom(t.Context(), sqlstore.Disk{Free: minFree + free, MinFree: minFree, WhyFull: "logs have filled it"}); err != nil {
			t.Fatal(err)
		}
	}
	setRoom(4*large + large/2)
	for i := range 5 {
		if err := put(fmt.Sprint(i), large); (i < 4) != (err == nil) || err != nil && !errors.Is(err, wire.ErrDiskFull) {
			t.Fatalf("put %d: %v", i, err)
		}
	}
	setRoom(0)
	if err := put("small", 1); !errors.Is(err, wire.ErrDiskFull) || !strings.Contains(err.Error(), "logs have filled it") {
		t.Fatalf("a small put on the full disk: %v", err)
	}
	store := objects.New(agent)
	for i := range 4 {
		if err := store.Delete(t.Context(), objects.Key(fmt.Sprint(i)), objects.Condition{}); err != nil {
			t.Fatal(err)
		}
	}
	if swept, err := store.Sweep(t.Context(), objects.DefaultSweepAges()); err != nil || swept.Uploads != 4 {
		t.Fatalf("the sweep keeps deleted parts on a full disk: %+v, %v", swept, err)
	}
	testkit.Until(t, "puts succeed again", func() error {
		setRoom(0)
		return errors.Join(put("small", 1), put("large", large))
	})
}

func mustSetRoom(t *testing.T, b *sqlstore.Backend, free int64) {
	t.Helper()
	if _, err := b.SetRoom(t.Context(), sqlstore.Disk{Free: free}); err != nil {
		t.Error(err)
	}
}

func putZeros(t *testing.T, store *objects.Store, size int) error {
	_, err := store.Put(t.Context(), "zeros", bytes.NewReader(make([]byte, size)), objects.PutOptions{})
	return err
}

func TestRoomThatIsSetDuringAPutAppliesToIt(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for name, removeRoom := range map[string]string{
		"after a restart":   "DELETE FROM framedb_room",
		"after a full disk": "UPDATE framedb_room SET for_rows = 0, for_parts = 0",
	} {
		t.Run(name, func(t *testing.T) {
			const room = 1 << 20
			dsn := server.Database()
			agent := open(t, dsn, sqlstore.Config{})
			mustSetRoom(t, agent, room)
			if _, err := plain(t, dsn).ExecContext(t.Context(), removeRoom); err != nil {
				t.Fatal(err)
			}

			setRoom := sync.OnceFunc(func() { mustSetRoom(t, agent, room) })
			f := newFaulty(t, dsn)
			f.after = func(o op) bool {
				if strings.HasPrefix(o.text, "UPDATE framedb_room") {
					setRoom()
				}
				return false
			}
			store := objects.New(open(t, dsn, sqlstore.Config{Connector: f}))

			if err := putZeros(t, store, room*2/3); err != nil {
				t.Fatalf("got %v for a put within the room, want success", err)
			}
			if err := putZeros(t, store, room*2/3); !errors.Is(err, wire.ErrDiskFull) {
				t.Errorf("got %v for a put beyond the room, want ErrDiskFull", err)
			}
		})
	}
}
