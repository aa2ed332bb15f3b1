package sqlstore_test

import (
	"bytes"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

var benchObjects = flag.Int("objects", 2000, "the number of objects in BenchmarkListAndSweep")

// BenchmarkListAndSweep lists and sweeps 2,000 objects of 5 KB, and in turn as many of 5 MB on
// another server, which takes 10 GB of disk. It reports the median time of each side, and the
// servers' mean processor time. On TiDB it repeats both without the index by_key, as in the
// tables of earlier versions.
//
//	FRAMEDB_TEST_TIDB_SERVER=$(command -v tidb-server) go test -run '^$' -bench ListAndSweep -benchtime 20s -timeout 1h ./internal/persistent/sqlstore
func BenchmarkListAndSweep(b *testing.B) {
	sides := []*filled{fill(b, "5KB", 5e3), fill(b, "5MB", 5e6)}
	measure := func(b *testing.B) {
		times, cpu := map[*filled][]float64{}, map[*filled]float64{}
		for b.Loop() {
			slices.Reverse(sides)
			for _, s := range sides {
				start, before := time.Now(), processorMS(b, s.server.PID())
				s.listAndSweep(b)
				times[s] = append(times[s], time.Since(start).Seconds()*1000)
				cpu[s] += processorMS(b, s.server.PID()) - before
			}
		}
		for _, s := range sides {
			slices.Sort(times[s])
			b.ReportMetric(times[s][b.N/2], s.name+"-ms")
			b.ReportMetric(cpu[s]/float64(b.N), s.name+"-server-cpu-ms")
		}
	}
	b.Run("new", measure)
	if os.Getenv("FRAMEDB_TEST_TIDB_SERVER") != "" {
		for _, s := range sides {
			mustExec(b, plain(b, s.server.SocketDSN()), "DROP INDEX by_key ON data_table")
		}
		b.Run("earlier", measure)
	}
}

// BenchmarkBucketCalls reports the CPU time of the server and of its client for small calls on a bucket.
func BenchmarkBucketCalls(b *testing.B) {
	ctx, server := b.Context(), mysqltest.Start(b)
	backend := open(b, server.SocketDSN(), sqlstore.Config{Bucket: newBucketConfig()})
	store, keys := objects.New(backend), treeKeys(100, 100)
	putAll(b, backend, keys)

	measure := func(b *testing.B, call func(i int) error) {
		ofServer, ofClient := processorMS(b, server.PID()), processorMS(b, os.Getpid())
		for i := range b.N {
			if err := call(i); err != nil {
				b.Fatal(err)
			}
		}
		b.ReportMetric((processorMS(b, server.PID())-ofServer)/float64(b.N), "server-cpu-ms")
		b.ReportMetric((processorMS(b, os.Getpid())-ofClient)/float64(b.N), "client-cpu-ms")
	}

	b.Run("list 100 subfolders", func(b *testing.B) {
		measure(b, func(int) error {
			_, err := store.List(ctx, objects.ListOptions{Prefix: "0", Delimiter: "/", Limit: objects.MaxPage})
			return err
		})
	})
	b.Run("stat", func(b *testing.B) {
		measure(b, func(i int) error {
			_, err := store.Stat(ctx, objects.Key(keys[i%len(keys)]))
			return err
		})
	})
	b.Run("delete", func(b *testing.B) {
		doomed := make([]string, b.N)
		for i := range doomed {
			doomed[i] = fmt.Sprint("doomed/", i)
		}
		putAll(b, backend, doomed)

		b.ResetTimer()
		measure(b, func(i int) error { return store.Delete(ctx, objects.Key(doomed[i]), objects.Condition{}) })
	})
}

// filled is a server whose objects all have one size.
type filled struct {
	name   string
	server *mysqltest.Server
	store  *objects.Store
}

func fill(b *testing.B, name string, size int) *filled {
	server, data := mysqltest.Start(b), make([]byte, size)
	store := objects.New(open(b, server.SocketDSN(), sqlstore.Config{}))
	rand.Read(data)
	for i := range *benchObjects {
		// TiDB's embedded store stops writes while it compacts, at times for longer than a put may take.
		testkit.Until(b, "a put", func() error {
			_, err := store.Put(b.Context(), objects.Key(fmt.Sprintf("%04d", i)), bytes.NewReader(data), objects.PutOptions{})
			return err
		})
	}
	return &filled{name, server, store}
}

func (s *filled) listAndSweep(b *testing.B) {
	if n := len(listAll(b, s.store, "", 1000)); n != *benchObjects {
		b.Fatalf("%d objects were listed", n)
	}
	if _, err := s.store.Sweep(b.Context(), objects.DefaultSweepAges()); err != nil {
		b.Fatal(err)
	}
}

// processorMS returns the user and system time of a process, which Linux counts in steps of 10 ms.
func processorMS(b *testing.B, pid int) (ms float64) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		b.Fatal(err)
	}
	for _, field := range strings.Fields(string(stat))[13:15] {
		ticks, _ := strconv.ParseFloat(field, 64)
		ms += 10 * ticks
	}
	return ms
}
