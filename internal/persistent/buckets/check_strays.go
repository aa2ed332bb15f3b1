package buckets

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
)

// findStrays reports the files that the database does not know. It deletes none.
func (c *check) findStrays(ctx context.Context, dir *Dir) error {
	if dir == nil {
		c.report.StraysUnchecked = "FrameDB does not list a store"
		return nil
	}

	err := dir.Probe()
	for i := 0; i < 256 && err == nil; i++ {
		err = c.findStraysIn(ctx, dir, filepath.Join(dir.path, fmt.Sprintf("%02x", i)))
	}

	if err != nil {
		c.report.StraysUnchecked = wire.AsError(err).Message
	}
	return ctx.Err()
}

func (c *check) findStraysIn(ctx context.Context, dir *Dir, path string) error {
	for files, err := range pagesOf(path) {
		if err != nil {
			return dir.explain(err)
		}

		var names []bodies.Name
		for _, file := range files {
			if name, err := bodies.ParseName(file); err == nil && filepath.Dir(dir.pathOf(name)) == path {
				names = append(names, name)
			} else {
				c.countStray(filepath.Join(path, file))
			}
		}

		unknown, err := c.catalog.Unknown(ctx, names)
		if err != nil {
			return err
		}
		for _, name := range unknown {
			c.countStray(dir.pathOf(name))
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
			if files, err = folder.Readdirnames(checkPage); err == nil && !yield(files, nil) {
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
func (c *check) countStray(path string) {
	info, err := os.Lstat(path)
	if err != nil {
		return
	}

	c.report.Strays++
	c.report.StrayBytes += info.Size()
	c.report.FirstStrays = appendFirst(c.report.FirstStrays, path)
}
