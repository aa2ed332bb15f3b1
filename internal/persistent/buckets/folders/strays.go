package folders

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/reports"
)

// FindStrays adds the files that the database does not know to a report. It deletes none.
func (d *Dir) FindStrays(ctx context.Context, catalog bodies.Checker, report *wire.BucketCheck) error {
	err := d.Probe()
	for i := 0; i < 256 && err == nil; i++ {
		err = d.findStraysIn(ctx, catalog, report, filepath.Join(d.path, fmt.Sprintf("%02x", i)))
	}

	if err != nil {
		report.StraysUnchecked = wire.AsError(err).Message
	}
	return ctx.Err()
}

func (d *Dir) findStraysIn(ctx context.Context, catalog bodies.Checker, report *wire.BucketCheck, path string) error {
	for files, err := range pagesOf(path) {
		if err != nil {
			return d.explain(err)
		}

		var names []bodies.Name
		for _, file := range files {
			if name, err := bodies.ParseName(file); err == nil && filepath.Dir(d.pathOf(name)) == path {
				names = append(names, name)
			} else {
				countStray(report, filepath.Join(path, file))
			}
		}

		unknown, err := catalog.Unknown(ctx, names)
		if err != nil {
			return err
		}
		for _, name := range unknown {
			countStray(report, d.pathOf(name))
		}
	}
	return nil
}

// pagesOf yields the names in a folder. A missing folder has none.
func pagesOf(path string) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		folder, err := os.Open(path)
		if err == nil {
			defer folder.Close()
		}

		for err == nil {
			var files []string
			if files, err = folder.Readdirnames(bodies.EntryPage); err == nil && !yield(files, nil) {
				return
			}
		}
		if err != io.EOF && !errors.Is(err, fs.ErrNotExist) {
			yield(nil, err)
		}
	}
}

// countStray must be called after the database was asked. A put announces a body before it creates
// the file, and the sweep unlinks the file before it forgets the body. So a file that was there both
// before and after the question is neither's.
func countStray(report *wire.BucketCheck, path string) {
	info, err := os.Lstat(path)
	if err != nil {
		return
	}

	report.Strays++
	report.StrayBytes += info.Size()
	report.FirstStrays = reports.AppendFirst(report.FirstStrays, path)
}

// straysFile is empty. It says that a member's folder has files which the database does not know.
const straysFile = "has-strays"

// HasStrays returns what NoteStrays has noted.
func (d *Dir) HasStrays() bool {
	_, err := os.Stat(filepath.Join(d.path, straysFile))
	return err == nil
}

// NoteStrays remembers what a search has found. The deletions that a former member misses look like
// strays too, so it cannot search when it is retired.
func (d *Dir) NoteStrays(found *wire.BucketCheck) {
	path := filepath.Join(d.path, straysFile)
	if found.Strays > 0 {
		_ = os.WriteFile(path, nil, 0o600) // the next search tries again
	} else if found.StraysUnchecked == "" {
		os.Remove(path)
	}
}
