package buckets_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/persistent/buckets/checks"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
)

const (
	smallestBody      = bodies.MaxInline + 1
	concurrentWriters = 20
)

// busyBucket takes all its puts for a rapid series.
type busyBucket struct {
	*testing.T
	*buckettest.Bucket
	spareLife *time.Duration
}

func TestVersionsAreAnnouncedAhead(t *testing.T) {
	t.Parallel()
	server := buckettest.StartDatabase(t)

	for name, test := range map[string]func(busyBucket){
		"in growing batches":       testSparesGrow,
		"not for occasional puts":  testOccasionalPutsGetNoSpares,
		"only if allowed":          testSparesCanBeTurnedOff,
		"for concurrent puts":      testConcurrentPutsTakeDifferentSpares,
		"unseen by a check":        testSparesAreNoFinding,
		"and given up by a sweep":  sparesAreLost(`UPDATE framedb_uploads SET dead = 1`).run,
		"and lost with a database": sparesAreLost(`DELETE FROM framedb_uploads`).run,
		"and aged by a clock":      testAgedSpareIsNotTaken,
	} {
		t.Run(name, func(t *testing.T) {
			life := time.Hour
			b := buckettest.New(t, server, func(b *bodies.Bucket) { b.SpareLife = func() time.Duration { return life } })
			test(busyBucket{t, b, &life})
		})
	}
}

func testSparesCanBeTurnedOff(b busyBucket) {
	*b.spareLife = 0
	b.put("a", "b", "c")
	b.wantAnnounced(0)
}

func (b busyBucket) exec(statement string) {
	b.Helper()
	_, err := b.DB.Exec(statement)
	noError(b, err)
}

func (b busyBucket) put(keys ...string) {
	b.Helper()
	for _, key := range keys {
		if _, err := b.Put(b.Context(), objects.Key(key), testkit.NoiseReader(key, smallestBody), objects.PutOptions{}); err != nil {
			b.Errorf("put %s: %v", key, err)
		}
	}
}

func (b busyBucket) announced() (n int) {
	noError(b, b.DB.QueryRow("SELECT COUNT(*) FROM framedb_uploads WHERE dead = 0").Scan(&n))
	return n
}

func (b busyBucket) wantAnnounced(want int) {
	b.Helper()
	if got := b.announced(); got != want {
		b.Errorf("got %d announced versions, want %d", got, want)
	}
}

// wantWhole checks the bucket before and after a sweep that gives up all announcements.
func (b busyBucket) wantWhole(count int64) {
	b.Helper()
	for range 2 {
		report, err := checks.Check(b.Context(), b.Catalog, b.Dir, func(wire.BackupProgress) {})
		noError(b, err)
		noError(b, report.Err())
		if report.Objects != count || report.Strays != 0 {
			b.Errorf("got %+v, want %d objects and no stray", report, count)
		}
		if got, err := b.Catalog.Bytes(b.Context()); err != nil || got != count*smallestBody {
			b.Errorf("got %d bytes and %v, want %d", got, err, count*smallestBody)
		}

		_, err = b.Sweep(b.Context(), objects.SweepAges{})
		noError(b, err)
	}
	b.wantAnnounced(0)
}

func testSparesGrow(b busyBucket) {
	var batches []int
	for i, left := 0, 0; i < 135; i++ {
		b.put(fmt.Sprint(i))
		now := b.announced()
		if now != left-1 {
			batches = append(batches, now)
		}
		left = now
	}

	if want := []int{0, 2, 4, 8, 16, 32, 64, 64}; !slices.Equal(batches, want) {
		b.Errorf("got batches of %v, want %v", batches, want)
	}
}

func testOccasionalPutsGetNoSpares(b busyBucket) {
	b.put("a", "b")
	b.wantAnnounced(2)

	*b.spareLife = time.Nanosecond
	b.put("c", "d")
	b.wantAnnounced(2)
}

func testConcurrentPutsTakeDifferentSpares(b busyBucket) {
	var puts sync.WaitGroup
	for i := range concurrentWriters {
		puts.Go(func() { b.put(fmt.Sprint(i, "a"), fmt.Sprint(i, "b"), fmt.Sprint(i, "c")) })
	}
	puts.Wait()
	b.wantWhole(3 * concurrentWriters)
}

func testSparesAreNoFinding(b busyBucket) {
	b.put("a", "b")
	b.wantAnnounced(2)
	b.wantWhole(2)

	b.put("c")
	b.wantWhole(3)
}

// sparesAreLost is a statement that runs between an announcement and its put.
type sparesAreLost string

func (statement sparesAreLost) run(b busyBucket) {
	b.put("a", "b")
	b.exec(string(statement))

	b.put("c", "d")
	b.wantWhole(4)
}

// The sweep would give up such a version during its put.
func testAgedSpareIsNotTaken(b busyBucket) {
	b.put("a", "b")
	b.exec("UPDATE framedb_uploads SET touched = touched - 14 * 60000")

	b.put("c")
	b.wantAnnounced(2)
}

func TestVersionsAreAnnouncedAheadOnEachNode(t *testing.T) {
	t.Parallel()
	raft := storetest.New()
	service := buckets.New(buckets.Config{Node: "n1", Dir: t.TempDir(), View: raft.View})
	defer service.Close()

	own, err := service.Bucket(buckettest.RowOn("n1"))
	noError(t, err)
	distant, err := service.Bucket(buckettest.RowOn("n2"))
	noError(t, err)
	if own.Recorded == nil {
		t.Error("got no Recorded on the bucket's node, want one for its sweep")
	}

	if own.SpareLife() <= 0 || distant.SpareLife() <= 0 {
		t.Errorf("got the lives %v and %v, want spares on both nodes", own.SpareLife(), distant.SpareLife())
	}
}
