package storage

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/destination"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/transfer/objecttar"
)

const (
	// maxTarObject is the size above which an object is worth a request of its own, which can be resumed.
	maxTarObject = 128 << 10
	// A tar has at least shortestTar objects. It has at most longestTar, so that --parallel still applies.
	ShortestTar = 8
	longestTar  = 4096
)

// folderFile is a listed object of a folder. One goroutine uses it at a time.
type folderFile struct {
	objects.Info
	// path is set if the object is small and its file differs.
	path string
	done bool
}

// tarDownload gets the small objects of a folder from tars.
type tarDownload struct {
	from     objectdir.Name
	dir      string
	transfer *transfer
	open     func(context.Context, objecttar.Span) (*objecttar.Reader, error)
}

// tarRun is a series of missing files that are neighbours in the listing, so a tar of them has nothing
// that is there already.
type tarRun struct {
	after objects.Key
	files []*folderFile
}

// getSmallObjects gets what it can of a sorted listing from tars, and returns the other objects.
// It reports no error. Whatever a tar does not deliver is among the others, whose own requests name the
// cause. That also covers an agent without tars.
func getSmallObjects(ctx context.Context, s *command.Session, from objectdir.Name, dir string, list []objects.Info, parallel int, t *transfer) []objects.Info {
	if len(list) < ShortestTar {
		return list
	}

	d := tarDownload{from: from, dir: dir, transfer: t}
	d.open = func(ctx context.Context, span objecttar.Span) (*objecttar.Reader, error) {
		return objecttar.Open(ctx, s.TransferClient(), command.AnyAgent, from.ID, span)
	}

	files := make([]*folderFile, len(list))
	for i, info := range list {
		files[i] = &folderFile{Info: info}
	}
	each(ctx, parallel, slices.Collect(slices.Chunk(files, 64)), d.compare)
	each(ctx, parallel, tarRuns(files), d.getRun)

	others := list[:0]
	for _, f := range files {
		if !f.done {
			others = append(others, f.Info)
		}
	}
	return others
}

// compare finishes the small files that are there already, and gives the missing ones their paths.
func (d *tarDownload) compare(_ context.Context, files []*folderFile) {
	for _, f := range files {
		path, err := pathBelow(f.Key, d.from.Key, d.dir)
		if err != nil || f.Size > maxTarObject || f.Damaged || f.IsFrame() || strings.HasSuffix(string(f.Key), "/") {
			continue
		}

		if !objectdir.HasSum(f.Info) {
			if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
				f.path = path
			}
			continue
		}

		if destination.CheckEntry(path) != nil {
			continue
		}
		same, err := isObject(path, f.Info, d.transfer)
		if same {
			d.finish(f, TransferResult{File: path, Skipped: true})
		} else if err == nil {
			f.path = path
		}
	}
}

func (d *tarDownload) finish(f *folderFile, m TransferResult) {
	f.done = true
	m.Object, m.Size, m.Sum = string(d.from.ID)+"/"+string(f.Key), &f.Size, checksumOf(f.Info)
	d.transfer.count(f.Size)
	d.transfer.end(m, nil)
}

func tarRuns(files []*folderFile) (runs []tarRun) {
	for start := 0; start < len(files); {
		end := start
		for end < len(files) && end-start < longestTar && files[end].path != "" {
			end++
		}

		if end-start >= ShortestTar {
			run := tarRun{files: files[start:end]}
			if start > 0 {
				run.after = files[start-1].Key
			}
			runs = append(runs, run)
		}
		start = max(end, start+1)
	}
	return runs
}

// getRun reads a run. If its tar fails, it leaves out the next object, which may be the cause, and
// resumes after it.
func (d *tarDownload) getRun(ctx context.Context, run tarRun) {
	for len(run.files) > 0 {
		r, err := d.open(ctx, objecttar.Span{Prefix: d.from.Key, After: run.after, Last: run.files[len(run.files)-1].Key})
		if err != nil {
			return
		}
		rest := d.extract(r, run.files)
		r.Close()

		if len(rest) <= ShortestTar {
			return
		}
		run = tarRun{after: rest[0].Key, files: rest[1:]}
	}
}

// extract writes the files that the tar has, and returns those that it did not reach.
func (d *tarDownload) extract(r *objecttar.Reader, files []*folderFile) []*folderFile {
	for len(files) > 0 {
		key, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return files
		}

		for len(files) > 0 && files[0].Key < key {
			files = files[1:]
		}
		if len(files) == 0 || files[0].Key != key {
			continue // it was not listed
		}

		data, sum, err := r.Bytes(maxTarObject)
		if err != nil {
			return files
		}
		got := objects.Info{Key: key, Size: int64(len(data)), Sum: sum}
		got.Modified, got.Linked = r.Linked()
		if f := files[0]; writeThroughPart(f.path, data, got) == nil {
			f.Info = got
			d.finish(f, TransferResult{File: f.path})
		}
		files = files[1:]
	}
	return nil
}

// writeThroughPart replaces a file in one step, as download does.
func writeThroughPart(path string, data []byte, info objects.Info) error {
	part := PartOf(path, info.Sum)
	err := os.WriteFile(part, data, 0o644)
	if errors.Is(err, os.ErrNotExist) {
		err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(part, data, 0o644))
	}
	if err != nil {
		return err
	}
	return completePart(part, path, info)
}
