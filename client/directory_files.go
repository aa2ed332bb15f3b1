package client

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
)

// describeSource is like describeDirectory, and also takes a file or a pattern.
func (c *Client) describeSource(ctx context.Context, path string) (wire.LinkDirectory, error) {
	if strings.HasPrefix(path, "s3://") {
		return wire.LinkDirectory{Path: path, FileID: "0:0"}, nil // the agent ignores the ID of a URL
	}

	directory, files := splitSource(path)

	// A directory that is gone may have brackets in its name.
	if whole, err := describeDirectory(path); err == nil && files != "" {
		if _, err := c.findDirectory(ctx, whole); !errors.Is(err, wire.ErrNotFound) {
			return whole, err
		}
	}

	in, err := describeDirectory(directory)
	in.Files = string(files)
	return in, err
}

// splitSource returns the directory of a file, or the one before a pattern's first wildcard. It returns any other
// path as it is. A symbolic link to a file keeps its own name and directory.
func splitSource(path string) (directory string, files glob.Pattern) {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
		directory, name := filepath.Split(path)
		return directory, glob.Quote(name)
	}

	for element := range strings.SplitAfterSeq(path, "/") {
		if strings.ContainsAny(element, glob.Wildcards) {
			if _, err := os.Lstat(directory + element); errors.Is(err, fs.ErrNotExist) {
				return directory, glob.Pattern(path[len(directory):])
			}
		}
		directory += element
	}
	return path, ""
}
