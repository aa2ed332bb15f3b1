package main

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// s3System is an S3 bucket with the processes that serve it and the directory that holds it.
type s3System struct {
	*bench
	name   string // in the table
	client *minio.Core
	bucket string
	dir    string
	pids   []int
	agent  *agent // only for a bucket or an instance

	calls  int
	buffer []byte
	// accepted and written count the bytes of puts, and the bytes that the servers wrote for them.
	accepted, written map[string]float64
}

func (b *bench) newS3System(name, addr, bucket, dir string, pids ...int) *s3System {
	options := &minio.Options{Creds: credentials.NewStaticV4(s3test.AccessKey, s3test.SecretKey, ""), Region: s3test.Region, MaxRetries: 1}
	return &s3System{
		bench: b, name: name, client: must(minio.NewCore(addr, options)), bucket: bucket, dir: dir, pids: pids,
		buffer: make([]byte, 1<<20), accepted: map[string]float64{}, written: map[string]float64{},
	}
}

// next returns another number at each call.
func (s *s3System) next() int {
	s.calls++
	return s.calls
}

func (s *s3System) put(key string, data []byte) error {
	return errOf(s.client.PutObject(s.ctx, s.bucket, key, bytes.NewReader(data), int64(len(data)), "", "", minio.PutObjectOptions{DisableContentSha256: true}))
}

// putParts sends one part at a time.
func (s *s3System) putParts(key string, data []byte) error {
	upload, err := s.client.NewMultipartUpload(s.ctx, s.bucket, key, minio.PutObjectOptions{})
	if err != nil {
		return err
	}

	var parts []minio.CompletePart
	for piece := range slices.Chunk(data, partSize) {
		number := len(parts) + 1
		part, err := s.client.PutObjectPart(s.ctx, s.bucket, key, upload, number, bytes.NewReader(piece), int64(len(piece)), minio.PutObjectPartOptions{DisableContentSha256: true})
		if err != nil {
			return err
		}
		parts = append(parts, minio.CompletePart{PartNumber: number, ETag: part.ETag})
	}
	return errOf(s.client.CompleteMultipartUpload(s.ctx, s.bucket, key, upload, parts, minio.PutObjectOptions{}))
}

func (s *s3System) get(key, byteRange string, size int) error {
	var opts minio.GetObjectOptions
	if byteRange != "" {
		opts.Set("Range", byteRange)
	}
	body, _, _, err := s.client.GetObject(s.ctx, s.bucket, key, opts)
	if err != nil {
		return err
	}
	defer body.Close()

	// By itself, io.Discard reads 8 KiB at a time, and the client's share would hide the servers'.
	n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, body, s.buffer)
	if err == nil && n != int64(size) {
		return fmt.Errorf("%s: read %d of %d bytes", s.name, n, size)
	}
	return err
}

func (s *s3System) list(prefix string, count int) error {
	page, err := s.client.ListObjectsV2(s.bucket, prefix, "", "", "", count)
	if err == nil && len(page.Contents) != count {
		return fmt.Errorf("%s: listed %d of %d objects", s.name, len(page.Contents), count)
	}
	return err
}

func (s *s3System) delete(key string) error {
	return s.client.RemoveObject(s.ctx, s.bucket, key, minio.RemoveObjectOptions{})
}

// uploadLarge uploads as the AWS CLI does, and returns how far the agent's peak memory is above its
// memory before.
func (s *s3System) uploadLarge(size int) (mib float64) {
	file := must(os.Create(filepath.Join(s.tempDir(), "large")))
	defer file.Close()
	check(file.Truncate(int64(size)))

	before, _ := memoryMiB(s.pids[0])
	must(s.client.Client.PutObject(s.ctx, s.bucket, "large", file, int64(size), minio.PutObjectOptions{PartSize: partSize, NumThreads: 10, DisableContentSha256: true}))
	_, peak := memoryMiB(s.pids[0])
	return peak - before
}

// processorTime returns the seconds that f takes in this process and in the servers.
func (s *s3System) processorTime(f func()) float64 {
	pids := append([]int{os.Getpid()}, s.pids...)
	before := cpuTime(pids...)
	f()
	return (cpuTime(pids...) - before).Seconds()
}

// bytesWritten returns what the servers have written to the disk so far.
func (s *s3System) bytesWritten() (total float64) {
	for _, pid := range s.pids {
		counters := must(must(procfs.NewProc(pid)).IO())
		total += float64(counters.WriteBytes) - float64(counters.CancelledWriteBytes)
	}
	return total
}

// awaitIdleDisk waits up to four seconds until the servers stop writing. A database writes its pages
// after it has acknowledged a put.
func (s *s3System) awaitIdleDisk() {
	for range 25 {
		before := s.bytesWritten()
		if !retry.Sleep(s.ctx, 150*time.Millisecond) || s.bytesWritten()-before < 256<<10 {
			return
		}
	}
}

// eachFile calls f for the system's files. It ignores those that vanish meanwhile.
func (s *s3System) eachFile(f func(*os.File)) {
	filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil
		}
		if file, err := os.Open(path); err == nil {
			defer file.Close()
			f(file)
		}
		return nil
	})
}

func (s *s3System) syncFiles() { s.eachFile(func(f *os.File) { check(f.Sync()) }) }

func (s *s3System) diskUsage() (bytes float64) {
	s.eachFile(func(f *os.File) { bytes += 512 * float64(must(f.Stat()).Sys().(*syscall.Stat_t).Blocks) })
	return bytes
}

// unsynced returns the bytes of the system's files that are only in memory.
func (s *s3System) unsynced() (bytes int, err error) {
	s.eachFile(func(f *os.File) {
		var pages unix.Cachestat_t
		if failed := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0); failed != nil {
			err = failed
		}
		bytes += int(pages.Dirty+pages.Writeback) * os.Getpagesize()
	})
	return bytes, err
}
