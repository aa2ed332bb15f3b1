package buckets_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/buckets"
	"github.com/framedb/framedb/internal/testkit/buckettest"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

// sparseFiles fills a bucket's folder quickly: its bodies are holes, and it syncs nothing.
type sparseFiles struct{ *buckets.Dir }

func (s sparseFiles) Write(_ context.Context, name bodies.Name, r io.Reader, size int64) error {
	path := filepath.Join(s.Path(), name.String()[:2], name.String())
	_, err := io.Copy(io.Discard, r)
	return errors.Join(err, os.WriteFile(path, nil, 0o600), os.Truncate(path, size))
}

func (s sparseFiles) WriteRecord(_ context.Context, name bodies.Name, record []byte) error {
	path := s.RecordPath(name)
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, record, 0o600))
}

// withSparseFiles returns a bucket with a new database, whose bodies go into dir.
func withSparseFiles(t testing.TB, server *mysqltest.Server, dir *buckets.Dir) *buckettest.Bucket {
	return buckettest.New(t, server, func(b *bodies.Bucket) { b.Store, b.Recorder = sparseFiles{dir}, sparseFiles{dir} })
}

func putSparse(ctx context.Context, store *objects.Store, key objects.Key) error {
	size := int64(bodies.MaxInline + 1)
	_, err := store.Put(ctx, key, bytes.NewReader(make([]byte, size)), objects.PutOptions{Size: &size})
	return err
}

// BenchmarkRebuild shows that the time for each body and the memory do not grow with the bucket. Run
// it with -benchtime 1x. The processor time is that of the agent, without the database's.
func BenchmarkRebuild(b *testing.B) {
	server := mysqltest.Start(b, "--innodb-flush-log-at-trx-commit=0")
	empty := buckettest.New(b, server)
	_, err := buckets.WriteRecords(b.Context(), empty.Catalog, empty.Dir)
	noError(b, err)

	source, stored := withSparseFiles(b, server, empty.Dir), 0
	for _, count := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for ; stored < count; stored++ {
				key := fmt.Sprintf("scans/%x.tiff", sha256.Sum256(fmt.Append(nil, stored)))
				noError(b, putSparse(b.Context(), source.Store, objects.Key(key)))
			}
			unix.Sync()

			for b.Loop() {
				measureRebuild(b, server, empty.Dir, count)
			}
		})
	}
}

func measureRebuild(b *testing.B, server *mysqltest.Server, dir *buckets.Dir, count int) {
	var memory runtime.MemStats
	var peak uint64
	sample := func(int64) {
		runtime.ReadMemStats(&memory)
		peak = max(peak, memory.HeapInuse)
	}

	at := serverOf(b, server.Database())
	start, before := time.Now(), processorTime()
	noError(b, buckets.Rebuild(b.Context(), rowOn("n1"), dir, at, sample, func(report wire.BucketRebuild) error {
		if sample(0); report.Objects != int64(count) {
			return fmt.Errorf("got %+v, want %d objects", report, count)
		}
		return nil
	}))

	b.ReportMetric(float64(time.Since(start).Microseconds())/float64(count), "µs/body")
	b.ReportMetric(float64((processorTime()-before).Microseconds())/float64(count), "cpu-µs/body")
	b.ReportMetric(float64(peak)/(1<<20), "peak-heap-MiB")
}

func processorTime() time.Duration {
	var usage unix.Rusage
	unix.Getrusage(unix.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
