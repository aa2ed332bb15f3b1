package watch_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// BenchmarkWatchIndex compares the CPU time of puts of 4 KiB with and without the index for watching. It leaves out
// the client and its connection, so a user's put pays a smaller share. Run it with -benchtime 10000x.
func BenchmarkWatchIndex(b *testing.B) {
	for engine, dropIndex := range map[string]string{"mariadb": "DROP INDEX by_seq ON framedb_objects", "sqlite": "DROP INDEX by_seq"} {
		b.Run(engine, func(b *testing.B) {
			b.Setenv("FRAMEDB_TEST_ENGINE", engine)
			with, without := newTimedBucket(b), newTimedBucket(b)
			_, err := without.DB.Exec(dropIndex)
			noError(b, err)

			for first, second := with, without; b.Loop(); first, second = second, first {
				key := objects.Key(fmt.Sprintf("in/%016x", rand.Uint64()))
				first.put(b, key)
				second.put(b, key)
			}

			b.ReportMetric(float64(with.cpu.Microseconds())/float64(b.N), "µs-CPU/put")
			b.ReportMetric(float64(with.cpu)/float64(without.cpu), "×without")
		})
	}
}

// timedBucket has a server of its own, and sums the CPU time of its puts in both processes.
type timedBucket struct {
	*buckettest.Bucket
	server *mysqltest.Server
	cpu    time.Duration
}

func newTimedBucket(b *testing.B) *timedBucket {
	server := mysqltest.Start(b)
	return &timedBucket{Bucket: buckettest.New(b, server), server: server}
}

func (t *timedBucket) put(b *testing.B, key objects.Key) {
	data := make([]byte, 4<<10)
	before := cpuTime(b, os.Getpid(), t.server.PID())
	_, err := t.Put(b.Context(), key, bytes.NewReader(data), objects.PutOptions{Size: new(int64(len(data)))})
	t.cpu += cpuTime(b, os.Getpid(), t.server.PID()) - before
	noError(b, err)
}

func cpuTime(b *testing.B, pids ...int) (total time.Duration) {
	for _, pid := range pids {
		var used unix.Timespec
		noError(b, unix.ClockGettime(int32(^pid<<3|2), &used)) // the clock of clock_getcpuclockid(3)
		total += time.Duration(used.Nano())
	}
	return total
}
