package client

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

const (
	directoriesPath = "/v1/directories"
	// newBucketWait is how long LinkDirectory waits for a bucket that it has created.
	newBucketWait = 2 * time.Minute
)

// LinkDirectory returns the bucket that shows a directory of this machine, and creates it if there is none.
// Each real path has a bucket of its own. The agent must see the same directory, and be allowed to link it.
// The personal agent always is: see [PersonalAddr]. A client with the default addresses is refused. [Client.JobOn] takes the result.
//
// The path may also be a file, or a pattern such as "photos/**/*.jpg". The result is then their directory, and its
// Files limit all that a job does. It may be s3://BUCKET/PREFIX/, if the agent's setting origins covers that.
//
// Errors: ErrNotFound and ErrInvalidArgument with Field "path"; ErrForbidden (a new bucket needs the role admin).
func (c *Client) LinkDirectory(ctx context.Context, path string) (wire.Directory, error) {
	in, err := mustExist(c.describeSource(ctx, path))
	if err != nil {
		return wire.Directory{}, err
	}

	found, err := c.findDirectory(ctx, in)
	if !errors.Is(err, wire.ErrNotFound) {
		return found, err
	}
	return c.linkDirectory(ctx, in)
}

// FindDirectory is like [Client.LinkDirectory], but creates nothing. The directory may be gone.
func (c *Client) FindDirectory(ctx context.Context, path string) (wire.Directory, error) {
	in, err := c.describeSource(ctx, path)
	if err != nil {
		return wire.Directory{}, err
	}
	return c.findDirectory(ctx, in)
}

// MoveDirectory gives a directory the bucket that it had at its former path. The results of its files
// count again if those have kept their sizes and times. It moves no file. The buckets of the directories
// below it follow. If only those have any, it returns the first.
//
// Errors: those of LinkDirectory; ErrNotFound (from has no bucket); ErrConflict (to has results of its own).
func (c *Client) MoveDirectory(ctx context.Context, from, to string) (wire.Directory, error) {
	if strings.HasPrefix(from, "s3://") || strings.HasPrefix(to, "s3://") {
		return wire.Directory{}, wire.Errorf(wire.CodeInvalidArgument, "results move only between directories: give both jobs the same checkpoint_dir")
	}

	in, err := mustExist(describeDirectory(to))
	if err != nil {
		return wire.Directory{}, err
	}
	if in.MovedFrom, err = filepath.Abs(from); err != nil {
		return wire.Directory{}, err
	}

	if _, err := c.findDirectory(ctx, wire.LinkDirectory{Path: in.MovedFrom}); err != nil && !errors.Is(err, wire.ErrNotFound) {
		return wire.Directory{}, err
	}

	// The former path may have become a symbolic link to the new one, so it is first tried as it is.
	moved, err := c.linkDirectory(ctx, in)
	if real := realPath(in.MovedFrom); errors.Is(err, wire.ErrNotFound) && real != in.MovedFrom {
		in.MovedFrom = real
		return c.linkDirectory(ctx, in)
	}
	return moved, err
}

func (c *Client) findDirectory(ctx context.Context, in wire.LinkDirectory) (wire.Directory, error) {
	if len(c.cfg.Addrs) == 0 && os.Getenv(EnvAddr) == "" && os.Getenv(EnvSocket) == "" {
		return wire.Directory{}, wire.InField("addr", wire.Errorf(wire.CodeInvalidArgument,
			"another user's agent may answer at a default address: for a directory, set Config.Addrs or %s, such as to %q", EnvAddr, PersonalAddr))
	}

	r := newRequest(http.MethodGet, directoriesPath).with("path", in.Path).with("file_id", in.FileID).with("files", in.Files)
	return doJSON[wire.Directory](ctx, c, r)
}

func (c *Client) linkDirectory(ctx context.Context, in wire.LinkDirectory) (wire.Directory, error) {
	return doJSON[wire.Directory](ctx, c, newRequest(http.MethodPost, directoriesPath).json(in).waiting(newBucketWait))
}

func mustExist(in wire.LinkDirectory, err error) (wire.LinkDirectory, error) {
	if err == nil && in.FileID == "" {
		err = wire.InField("path", wire.Errorf(wire.CodeNotFound, "%q does not exist: check its path and its mount", in.Path))
	}
	return in, err
}

// describeDirectory leaves FileID empty if the directory does not exist.
func describeDirectory(path string) (wire.LinkDirectory, error) {
	invalid := func(format string, args ...any) (wire.LinkDirectory, error) {
		return wire.LinkDirectory{}, wire.InField("path", wire.Errorf(wire.CodeInvalidArgument, format, args...))
	}

	// filepath.Abs would remove "..", whose meaning depends on the symbolic links before it.
	if !filepath.IsAbs(path) {
		current, err := os.Getwd()
		if err != nil {
			return invalid("the working directory is unknown (%v): give an absolute path", err)
		}
		path = current + string(filepath.Separator) + path
	}

	in := wire.LinkDirectory{Path: realPath(path)}
	info, err := os.Stat(in.Path)

	switch {
	case errors.Is(err, fs.ErrNotExist):
		return in, nil
	case err != nil:
		return invalid("%v: give a directory that you may read", err)
	case !info.IsDir():
		return invalid("%q is not a directory: give a directory or, for a job, a regular file", in.Path)
	}

	in.FileID = fileID(info)
	return in, nil
}

// realPath resolves the symbolic links in as much of an absolute path as exists.
func realPath(path string) string {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}

	path = filepath.Clean(path)
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(realPath(parent), filepath.Base(path))
	}
	return path
}

// JobOn returns the job of this name on a directory. The keys of its items, results and failures are
// relative to the directory. JobOptions.Folder must stay empty.
func (c *Client) JobOn(dir wire.Directory, name wire.JobName) *Job {
	return &Job{client: c, bucket: dir.Bucket, name: name, directory: dir.Folder, files: dir.Files, source: glob.Pattern(dir.Files).In(dir.Path)}
}

// SelectsFile reports whether a file with this path below the job's directory would be an input, by the last run of
// the chain's first step. Ask it before you write results there. For a job on a bucket, give the key that a link
// would give the file.
func (j *Job) SelectsFile(ctx context.Context, name string) (bool, error) {
	status, err := doJSON[wire.Job](ctx, j.client, j.request(http.MethodGet).with("counts", "false").with("file", name))
	return status.SelectsFile, err
}

// relative returns a key as the job's program sees it.
func (j *Job) relative(key string) string {
	if first, isBelow := strings.CutPrefix(jobwire.FirstKey(key), j.directory); isBelow && j.directory != "" {
		return first
	}
	return key
}

// folder returns the prefix of the inputs' keys.
func (j *Job) folder(given string) string {
	if j.directory != "" {
		return j.earlier + j.directory
	}
	if name, _, isLaterStep := jobwire.SplitResult(j.earlier); isLaterStep {
		return jobwire.ResultsFolder(name)
	}
	return given
}

func (j *Job) makeRelative(failures []wire.JobFailure) {
	for i := range failures {
		failures[i].Key = j.relative(failures[i].Key)
	}
}
