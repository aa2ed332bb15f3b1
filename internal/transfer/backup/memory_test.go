//go:build !race

package backup_test

import (
	"io"
	"runtime"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// TestTransferMemoryIsBounded: a transfer holds at most 32 MiB, however large the object.
func TestTransferMemoryIsBounded(t *testing.T) {
	testkit.Slow(t)
	const size = 128 << 20
	s3 := startS3(t)
	repo := open(t, target(s3))
	from, to := newSQL(t), newSQL(t)
	if _, err := from.Put(t.Context(), "large", &zeros{left: size}, objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	before := liveHeap()
	peak := int64(0)
	p := progressRecorder{hook: func(p backup.Progress) {
		if p.Bytes>>24 != (p.Bytes+backup.PieceSize)>>24 { // now and then
			peak = max(peak, liveHeap()-before-s3.Size(bucket))
		}
	}}
	if _, err := repo.Backup(t.Context(), source, from, backup.Options{Name: "one", Parallel: 1, Progress: p.report}); err != nil {
		t.Fatal(err)
	}
	t.Logf("backup: %d MiB", peak>>20)
	if peak > 32<<20 || peak == 0 {
		t.Errorf("a backup holds %d MiB", peak>>20)
	}
	peak = 0
	if _, err := repo.Restore(t.Context(), source, "one", to, backup.RestoreOptions{Parallel: 1, Progress: p.report}); err != nil {
		t.Fatal(err)
	}
	t.Logf("restore: %d MiB", peak>>20)
	if peak > 32<<20 || peak == 0 {
		t.Errorf("a restore holds %d MiB", peak>>20)
	}
}

// zeros is a reader of mostly zero bytes in which all pieces differ.
type zeros struct{ n, left int64 }

func (z *zeros) Read(p []byte) (int, error) {
	if z.left == 0 {
		return 0, io.EOF
	}
	n := min(int64(len(p)), z.left)
	clear(p[:n])
	for i := -z.n & 0xfffff; i < n; i += 1 << 20 {
		p[i] = byte((z.n+i)>>20) + 1
	}
	z.n += n
	z.left -= n
	return int(n), nil
}

func liveHeap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
