package filerun

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"
)

// BenchmarkManyFiles measures the writer's own work for each file, without an agent: a first call
// that lists, reads and notes all files, a resume with nothing to do, and two listings with stat.
func BenchmarkManyFiles(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			dir := manyFiles(b, n)
			for b.Loop() {
				o := resumeOptions(b, dir)
				measure(b, "first", n, func() { finishCall(b, o) })
				measure(b, "resume", n, func() {
					if left := len(finishCall(b, o)); left > 0 {
						b.Fatalf("got %d files to send, want none", left)
					}
				})
				measure(b, "two-listings", n, func() {
					listWithStat(b, dir)
					listWithStat(b, dir)
				})
			}
		})
	}
}

// manyFiles makes empty files, a thousand in each directory.
func manyFiles(b *testing.B, n int) string {
	root := b.TempDir()
	for i := range n {
		dir := filepath.Join(root, fmt.Sprint(i/1000))
		if i%1000 == 0 {
			must(b, os.Mkdir(dir, 0o700))
		}
		must(b, os.WriteFile(fmt.Sprintf("%s/document-%d.txt", dir, i), nil, 0o600))
	}
	return root
}

func listWithStat(b *testing.B, dir string) {
	must(b, filepath.Walk(dir, func(_ string, _ fs.FileInfo, err error) error { return err }))
}

// measure reports the elapsed time and the processor time of a step for each of n files.
func measure(b *testing.B, name string, n int, step func()) {
	processorTime := func() int64 {
		var usage syscall.Rusage
		must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
		return usage.Utime.Nano() + usage.Stime.Nano()
	}

	runtime.GC()
	began, used := time.Now(), processorTime()
	step()
	b.ReportMetric(float64(time.Since(began))/float64(n), name+"-ns/file")
	b.ReportMetric(float64(processorTime()-used)/float64(n), name+"-cpu-ns/file")
}
