package folders_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// sparseFiles fills a bucket's folder quickly: its bodies are holes, and it syncs nothing.
type sparseFiles struct{ *folders.Dir }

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
func withSparseFiles(t testing.TB, server *mysqltest.Server, dir *folders.Dir) *buckettest.Bucket {
	return buckettest.New(t, server, func(b *bodies.Bucket) { b.Store, b.Recorder = sparseFiles{dir}, sparseFiles{dir} })
}

func putSparse(ctx context.Context, store *objects.Store, key objects.Key) error {
	size := int64(bodies.MaxInline + 1)
	_, err := store.Put(ctx, key, bytes.NewReader(make([]byte, size)), objects.PutOptions{Size: &size})
	return err
}

// BenchmarkRebuild shows that the time for each body and the memory do not grow with the bucket. Run
// it with -benchtime 1x.
func BenchmarkRebuild(b *testing.B) {
	server := mysqltest.Start(b)
	source := buckettest.New(b, server)
	_, err := folders.WriteRecords(b.Context(), source.Catalog, source.Dir)
	noError(b, err)

	add, stored := multiplier(b, source), 1
	for _, count := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for ; stored < count; stored++ {
				noError(b, add())
			}
			unix.Sync()

			for b.Loop() {
				measureRebuild(b, server, source.Dir, count)
			}
		})
	}
}

// multiplier puts one object. Each call of its result copies that one's files under a random name and
// key, which is much faster than a put.
func multiplier(b *testing.B, source *buckettest.Bucket) func() error {
	key := "scans/" + rand.Text() + ".tiff"
	noError(b, putSparse(b.Context(), source.Store, objects.Key(key)))
	first := source.NameOf(b, key)
	record, err := os.ReadFile(source.Dir.RecordPath(first))
	noError(b, err)

	files, content := sparseFiles{source.Dir}, record[:len(record)-len(objects.Sum{})]
	return func() error {
		var name bodies.Name
		rand.Read(name[:])
		copied := bytes.Replace(content, first[:], name[:], 1)
		copied = bytes.Replace(copied, []byte(key), []byte("scans/"+rand.Text()+".tiff"), 1)
		sum := objects.SumOf(copied)

		return errors.Join(files.Write(b.Context(), name, http.NoBody, bodies.MaxInline+1),
			files.WriteRecord(b.Context(), name, append(copied, sum[:]...)))
	}
}

func measureRebuild(b *testing.B, server *mysqltest.Server, dir *folders.Dir, count int) {
	var memory runtime.MemStats
	var peak uint64
	sample := func(int64) {
		runtime.ReadMemStats(&memory)
		peak = max(peak, memory.HeapInuse)
	}

	at := buckettest.ServerOf(b, buckettest.NewDatabase(b, server))
	start, agent, database := time.Now(), processorTime(b, os.Getpid()), processorTime(b, server.PID())
	noError(b, folders.Rebuild(b.Context(), buckettest.RowOn("n1"), dir, at, nil, sample, func(report wire.BucketRebuild) error {
		if sample(0); report.Objects != int64(count) {
			return fmt.Errorf("got %+v, want %d objects", report, count)
		}
		return nil
	}))

	for unit, total := range map[string]time.Duration{
		"elapsed-µs/body":  time.Since(start),
		"agent-µs/body":    processorTime(b, os.Getpid()) - agent,
		"database-µs/body": processorTime(b, server.PID()) - database,
	} {
		b.ReportMetric(float64(total.Microseconds())/float64(count), unit)
	}
	b.ReportMetric(float64(peak)/(1<<20), "peak-heap-MiB")
}

// processorTime adds the fields utime and stime of a process, which count hundredths of a second.
func processorTime(b *testing.B, pid int) (total time.Duration) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	noError(b, err)

	_, afterName, _ := strings.Cut(string(stat), ") ")
	for _, field := range strings.Fields(afterName)[11:13] {
		ticks, err := strconv.Atoi(field)
		noError(b, err)
		total += time.Duration(ticks) * 10 * time.Millisecond
	}
	return total
}
