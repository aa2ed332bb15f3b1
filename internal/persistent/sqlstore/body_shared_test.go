package sqlstore_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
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

const smallestBody = bodies.MaxInline + 1

// faultyBucket discards its bodies.
type faultyBucket struct {
	*sqlstore.Backend
	faults *faulty
	dsn    string
}

func (b faultyBucket) putNew(t *testing.T, key string) (objects.Info, error) {
	opts := objects.PutOptions{Condition: objects.Condition{IfAbsent: true}}
	return objects.New(b.Backend).Put(t.Context(), objects.Key(key), bytes.NewReader(make([]byte, smallestBody)), opts)
}

func (b faultyBucket) number(t *testing.T, query string) (n int) {
	t.Helper()
	wantSuccess(t, plain(t, b.dsn).QueryRow(query).Scan(&n))
	return n
}

func (b faultyBucket) wantBodies(t *testing.T, n int) {
	t.Helper()
	for query, want := range map[string]int{
		"SELECT COUNT(*) FROM framedb_objects JOIN framedb_chunks USING (version)":  n,
		"SELECT COUNT(*) FROM framedb_objects JOIN framedb_uploads USING (version)": 0,
		"SELECT SUM(bytes) FROM framedb_usage":                                      n * smallestBody,
	} {
		if got := b.number(t, query); got != want {
			t.Errorf("%s: got %d, want %d", query, got, want)
		}
	}
}

func TestBodiesShareSyncs(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")

	for name, test := range map[string]func(*testing.T, faultyBucket){
		"puts":                      concurrentPuts{keys: sharingPuts}.run,
		"puts with lost answers":    concurrentPuts{keys: sharingPuts, lostAnswers: 3}.run,
		"puts of the same key":      concurrentPuts{keys: sharingPuts - 1}.run,
		"a batch":                   testBatchSharesSyncs,
		"after a lost announcement": testAnnouncementIsNeverRepeated,
		"after a lost commit":       testBodyIsCommittedAfterARollback,
		"beside a rival":            testBodyOverwritesNoLaterVersion,
		"over an expired object":    testBodyReplacesAnExpiredOne,
		"in one announcement":       testPutsThatStartTogetherAreAnnounced,
		"with exact times":          testBodyHasTheServersTime,
	} {
		t.Run(name, func(t *testing.T) {
			dsn := server.Database()
			faults := newFaulty(t, dsn)
			config := bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}}
			test(t, faultyBucket{open(t, dsn, sqlstore.Config{Connector: faults, Bucket: &config}), faults, dsn})
		})
	}

	t.Run("as rows of an instance", func(t *testing.T) { testInstanceTakesLargeRowsTogether(t, server.Database()) })
}

const sharingPuts = 20

// concurrentPuts holds the first two commits until all other puts wait.
type concurrentPuts struct{ keys, lostAnswers int32 }

func (c concurrentPuts) run(t *testing.T, b faultyBucket) {
	var commits, stored atomic.Int32
	release := make(chan struct{})
	b.faults.set(func(f *faulty) {
		f.after = func(o op) bool {
			if o.kind != "commit" {
				return false
			}
			<-release
			return commits.Add(1) <= c.lostAnswers
		}
	})

	var puts sync.WaitGroup
	for i := range int32(sharingPuts) {
		puts.Go(func() {
			if _, err := b.putNew(t, fmt.Sprint(i%c.keys)); err == nil {
				stored.Add(1)
			} else if !errors.Is(err, wire.ErrPrecondition) {
				t.Errorf("put %d: %v", i, err)
			}
		})

		testkit.Until(t, "the puts wait", func() error {
			if got, want := b.WaitingInserts(), max(int(i)-1, 0); got != want {
				return fmt.Errorf("got %d, want %d", got, want)
			}
			return nil
		})
	}
	close(release)
	puts.Wait()

	b.wantBodies(t, int(c.keys))
	if stored.Load() != c.keys {
		t.Errorf("got %d successful puts, want %d", stored.Load(), c.keys)
	}
	if c == (concurrentPuts{keys: sharingPuts}) && commits.Load() != 3 {
		t.Errorf("got %d commits, want 3", commits.Load())
	}
}

const countFolders = "SELECT COUNT(DISTINCT LEFT(version, 1)) FROM framedb_objects"

func isAnnouncement(o op) bool {
	return o.kind == "exec" && strings.HasPrefix(o.text, "INSERT INTO framedb_uploads")
}

func testBatchSharesSyncs(t *testing.T, b faultyBucket) {
	var syncs atomic.Int32
	b.faults.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "commit" || isAnnouncement(o) {
				syncs.Add(1)
			}
			return nil
		}
	})

	swaps, data := make([]bodies.SmallSwap, 129), make([]byte, smallestBody)
	for i := range swaps {
		swaps[i] = bodies.SmallSwap{Key: objects.Key(fmt.Sprint(i)), Data: data}
	}
	wantSuccess(t, sqlstore.SwapAll(t.Context(), b.Backend, swaps))

	b.wantBodies(t, len(swaps))
	if folders := b.number(t, countFolders); syncs.Load() != 3 || folders != 1 {
		t.Errorf("got %d syncs of the database and %d folders, want 3 and 1", syncs.Load(), folders)
	}
}

func testBodyHasTheServersTime(t *testing.T, b faultyBucket) {
	earliest := time.Now().Add(-time.Minute)
	b.DelayClock(time.Hour)

	if info, err := b.putNew(t, "a"); err != nil || info.Modified.Before(earliest) {
		t.Errorf("got the time %v and %v, want one after %v", info.Modified, err, earliest)
	}
}

func testPutsThatStartTogetherAreAnnounced(t *testing.T, b faultyBucket) {
	var started, puts sync.WaitGroup
	started.Add(sharingPuts)
	b.faults.set(func(f *faulty) {
		f.before = func(o op) error {
			if isAnnouncement(o) {
				started.Wait()
			}
			return nil
		}
	})

	for i := range sharingPuts {
		puts.Go(func() {
			started.Done()
			if _, err := b.putNew(t, fmt.Sprint(i)); err != nil {
				t.Errorf("put %d: %v", i, err)
			}
		})
	}
	puts.Wait()
	b.wantBodies(t, sharingPuts)
}

func testAnnouncementIsNeverRepeated(t *testing.T, b faultyBucket) {
	var isLost atomic.Bool
	b.faults.set(func(f *faulty) {
		f.after = func(o op) bool { return isAnnouncement(o) && !isLost.Swap(true) }
	})

	_, err := b.putNew(t, "a")
	wantSuccess(t, err)
	b.wantBodies(t, 1)
	if got := b.number(t, "SELECT COUNT(*) FROM framedb_uploads"); got != 1 {
		t.Errorf("got %d announcements, want the lost one, with a version of its own", got)
	}
}

func testBodyIsCommittedAfterARollback(t *testing.T, b faultyBucket) {
	var isLost atomic.Bool
	b.faults.set(func(f *faulty) {
		f.before = func(o op) error {
			if o.kind == "commit" && !isLost.Swap(true) {
				return mysql.ErrInvalidConn
			}
			return nil
		}
	})

	_, err := b.putNew(t, "a")
	wantSuccess(t, err)
	b.wantBodies(t, 1)
}

func testBodyOverwritesNoLaterVersion(t *testing.T, b faultyBucket) {
	var isLost atomic.Bool
	b.faults.set(func(f *faulty) {
		f.after = func(o op) bool {
			if o.kind != "commit" || isLost.Swap(true) {
				return false
			}
			_, err := objects.New(b.Backend).Put(t.Context(), "a", strings.NewReader("later"), objects.PutOptions{})
			wantSuccess(t, err)
			return true
		}
	})

	if _, err := b.putNew(t, "a"); !errors.Is(err, wire.ErrOutcomeUnknown) {
		t.Errorf("got %v, want ErrOutcomeUnknown", err)
	}
}

func testBodyReplacesAnExpiredOne(t *testing.T, b faultyBucket) {
	expired := objects.PutOptions{Expires: time.Now().Add(-time.Hour)}
	_, err := objects.New(b.Backend).Put(t.Context(), "a", bytes.NewReader(make([]byte, smallestBody)), expired)
	wantSuccess(t, err)

	_, err = b.putNew(t, "a")
	wantSuccess(t, err)
	b.wantBodies(t, 1)
}

func testInstanceTakesLargeRowsTogether(t *testing.T, dsn string) {
	instance := open(t, dsn, sqlstore.Config{})
	swaps := []bodies.SmallSwap{{Key: "a", Data: bytes.Repeat([]byte{0xff}, 5<<20)}, {Key: "b", Data: make([]byte, smallestBody)}}
	wantSuccess(t, sqlstore.SwapAll(t.Context(), instance, swaps))

	for _, swap := range swaps {
		if got, _, err := objects.New(instance).ReadAll(t.Context(), swap.Key, 5<<20); err != nil || !bytes.Equal(got, swap.Data) {
			t.Errorf("%s: got %d bytes and %v, want the %d that were put", swap.Key, len(got), err, len(swap.Data))
		}
	}
}

func wantSuccess(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
