package sqlstore_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// loseNextCommit lets the next COMMIT succeed, calls meanwhile, and then breaks the connection.
func (f *faulty) loseNextCommit(meanwhile func()) {
	f.set(func(f *faulty) {
		f.after = func(o op) bool {
			if o.kind != "commit" {
				return false
			}

			f.set(func(f *faulty) { f.after = nil })
			meanwhile()
			return true
		}
	})
}

func TestPutThatLostItsAnswerBringsNoDeletedObjectBack(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	config := bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}}
	f := newFaulty(t, dsn)
	producer := open(t, dsn, sqlstore.Config{Connector: f, Bucket: &config})
	consumer := objects.New(open(t, dsn, sqlstore.Config{Bucket: &config}))

	put := func(key objects.Key) error {
		_, err := objects.New(producer).Put(ctx, key, strings.NewReader("a task"), objects.PutOptions{})
		return err
	}
	puts := map[string]func(objects.Key) error{
		"an insert": put,
		"a put after a replacement": func(key objects.Key) error {
			lose := f.after
			f.set(func(f *faulty) { f.after = nil })
			wantSuccess(t, put("other"), put("other"))
			f.set(func(f *faulty) { f.after = lose })
			return put(key)
		},
		"a batch": func(key objects.Key) error {
			return sqlstore.CatalogOf(producer).SwapAll(ctx, []bodies.SmallSwap{smallSwap(string(key), "a task", bodies.Name{})})
		},
	}
	ends := map[string]func(objects.Key){
		"deleted": func(key objects.Key) { wantSuccess(t, consumer.Delete(ctx, key, objects.Condition{})) },
		"deleted in a batch": func(key objects.Key) {
			_, err := consumer.DeleteMany(ctx, []objects.Key{key, "missing"})
			wantSuccess(t, err)
		},
		"replaced and expired": func(key objects.Key) {
			mustPut(t, consumer, string(key), 1, objects.PutOptions{TTL: time.Millisecond})
			testkit.Until(t, "the object is swept", testkit.Holds(func() bool {
				swept, _ := consumer.Sweep(ctx, objects.SweepAges{})
				return swept.Expired > 0
			}))
		},
	}

	for how, put := range puts {
		for end, remove := range ends {
			key := objects.Key(how + ", " + end)
			f.loseNextCommit(func() { remove(key) })

			err := put(key)
			if isBack, _ := consumer.Exists(ctx, key); isBack || !errors.Is(err, wire.ErrOutcomeUnknown) {
				t.Errorf("%s: got %v, and that the object exists: %v; want an unknown outcome, and no object", key, err, isBack)
			}
		}
	}

	// The sweep leaves no trace for ever.
	db := plain(t, dsn)
	mustExec(t, db, "UPDATE framedb_uploads SET touched = touched - 121000")
	_, err := consumer.Sweep(ctx, objects.SweepAges{})
	if left := number(t, db, "SELECT COUNT(*) FROM framedb_uploads"); left != 0 || err != nil {
		t.Errorf("got %d traces and %v after two minutes, want none", left, err)
	}
}

func TestPutThatLostItsAnswerBringsNoObjectBackAfterItsExpiry(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f := newFaulty(t, dsn)
	producer, consumer := objects.New(open(t, dsn, sqlstore.Config{Connector: f})), objects.New(open(t, dsn, sqlstore.Config{}))

	f.loseNextCommit(func() {
		testkit.Until(t, "the object expires", testkit.Holds(func() bool {
			exists, err := consumer.Exists(ctx, "task")
			return err == nil && !exists
		}))
		mustPut(t, consumer, "task", 1, objects.PutOptions{})
		wantSuccess(t, consumer.Delete(ctx, "task", objects.Condition{}))
	})

	_, err := producer.Put(ctx, "task", strings.NewReader("a task"), objects.PutOptions{TTL: time.Millisecond})
	if !errors.Is(err, wire.ErrOutcomeUnknown) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
}

func TestEarlierDeletionFailsNoPutWhoseCommitBreaks(t *testing.T) {
	t.Parallel()
	ctx, dsn := t.Context(), mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").Database()
	f := newFaulty(t, dsn)
	store, db := objects.New(open(t, dsn, sqlstore.Config{Connector: f})), plain(t, dsn)

	// After a replacement, a put does not try to insert.
	for _, puts := range []int{1, 2} {
		var earlier objects.Info
		for range puts {
			var err error
			earlier, err = store.Put(ctx, "task", strings.NewReader("done"), objects.PutOptions{})
			wantSuccess(t, err)
		}
		wantSuccess(t, store.Delete(ctx, "task", objects.Condition{}))
		testkit.Until(t, "the server's clock has moved on", testkit.Holds(func() bool {
			return int64(number(t, db, "SELECT FLOOR(UNIX_TIMESTAMP(NOW(3)) * 1000)")) > earlier.Created.Add(time.Second).UnixMilli()
		}))

		f.set(func(f *faulty) {
			f.before = func(o op) error {
				if o.kind != "commit" {
					return nil
				}
				f.set(func(f *faulty) { f.before = nil })
				return mysql.ErrInvalidConn
			}
		})
		if _, err := store.Put(ctx, "task", strings.NewReader("again"), objects.PutOptions{}); err != nil {
			t.Errorf("after %d puts and a deletion: %v", puts, err)
		}
		wantSuccess(t, store.Delete(ctx, "task", objects.Condition{}))
	}
}
