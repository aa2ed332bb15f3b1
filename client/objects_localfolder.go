package client

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/localfile"
)

// localBatch is how many small objects of a folder are in memory at once.
const localBatch = 128

// LocalFolder is a folder of objects as a directory on this machine.
type LocalFolder struct {
	// Path is a temporary directory, which has each object under the rest of its key until Close.
	Path string

	root *localfile.Path
	open []*LocalObject // those to which the directory has symbolic links
}

// Close removes the directory.
func (f *LocalFolder) Close() error {
	errs := []error{f.root.Remove()}
	for _, o := range f.open {
		errs = append(errs, o.Close())
	}
	return errors.Join(errs...)
}

// LocalFolder returns all objects below a folder such as "llm/v1/" as a directory, which the caller must
// close. Each file is what [Client.LocalObject] gives with these options, which cannot have IfMatch.
//
// Errors: those of LocalObject; ErrNotFound if the folder is empty; ErrConflict if no directory can have its keys.
func (c *Client) LocalFolder(ctx context.Context, id wire.FrameDBID, folder string, opts LocalOptions) (*LocalFolder, error) {
	switch {
	case !strings.HasSuffix(folder, "/"):
		return nil, wire.InField("folder", wire.Errorf(wire.CodeInvalidArgument, "%q is not a folder: end it with a slash", folder))
	case len(opts.IfMatch) > 0:
		return nil, wire.InField("if_match", wire.Errorf(wire.CodeInvalidArgument, "a folder has no checksum: leave it out"))
	}

	listed, err := c.listLocalFolder(ctx, id, folder)
	if err != nil {
		return nil, err
	}

	root, err := localfile.NewPath(strings.TrimSuffix(folder, "/"))
	if err != nil {
		return nil, err
	}
	f := &LocalFolder{Path: root.Name, root: root}

	if err := c.fillFolder(ctx, f, id, folder, listed, opts); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// fillFolder gets the objects whose paths would be copies anyway with one request for many.
func (c *Client) fillFolder(ctx context.Context, f *LocalFolder, id wire.FrameDBID, folder string, listed map[string]objects.Info, opts LocalOptions) error {
	var small []objects.Key
	for name, info := range listed {
		isSmall := info.Size <= localfile.MostCopied && !info.Linked && !strings.HasSuffix(string(info.Key), "/")
		if isSmall && !opts.NoFetch {
			small = append(small, info.Key)
		} else if err := c.addToFolder(ctx, f, id, name, info, opts); err != nil {
			return err
		}
	}

	for keys := range slices.Chunk(small, localBatch) {
		contents, err := c.storeThroughAgent(id).GetMany(ctx, keys, localfile.MostCopied)
		if err != nil {
			return err
		}

		for _, content := range contents {
			name := strings.TrimPrefix(string(content.Info.Key), folder)
			if content.Err == nil {
				err = f.write(name, content.Data)
			} else { // the object may have grown since the listing
				err = c.addToFolder(ctx, f, id, name, listed[name], opts)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *LocalFolder) write(name string, data []byte) error {
	path := localfile.Path{Name: filepath.Join(f.Path, filepath.FromSlash(name))}
	if err := os.MkdirAll(filepath.Dir(path.Name), 0o700); err != nil {
		return err
	}
	return path.Write(bytes.NewReader(data), int64(len(data)))
}

// listLocalFolder returns the objects by their names in the directory. The name of an object that
// stands for a folder is empty, or ends with a slash.
func (c *Client) listLocalFolder(ctx context.Context, id wire.FrameDBID, folder string) (map[string]objects.Info, error) {
	if err := id.Validate(); err != nil {
		return nil, wire.InField("framedb_id", err)
	}

	listed := map[string]objects.Info{}
	for entry, err := range c.storeThroughAgent(id).All(ctx, objects.ListOptions{Prefix: folder}) {
		if err != nil {
			return nil, err
		}
		listed[strings.TrimPrefix(string(entry.Key), folder)] = entry.Info
	}
	if len(listed) == 0 {
		return nil, wire.Errorf(wire.CodeNotFound, "there is no object whose key begins with %q", folder)
	}

	for name, info := range listed {
		if !fitsDirectory(name, info, listed) {
			return nil, wire.Errorf(wire.CodeConflict, "the key %q cannot be a path in a directory: move or delete that object", info.Key)
		}
	}
	return listed, nil
}

func fitsDirectory(name string, info objects.Info, listed map[string]objects.Info) bool {
	for i := range name {
		if _, isFile := listed[name[:i]]; name[i] == '/' && isFile {
			return false
		}
	}

	if strings.HasSuffix(string(info.Key), "/") && info.Size > 0 {
		return false
	}
	_, err := filepath.Localize(strings.TrimSuffix(name, "/"))
	return name == "" || err == nil
}

func (c *Client) addToFolder(ctx context.Context, f *LocalFolder, id wire.FrameDBID, name string, info objects.Info, opts LocalOptions) error {
	path := filepath.Join(f.Path, filepath.FromSlash(name))
	if strings.HasSuffix(string(info.Key), "/") {
		return os.MkdirAll(path, 0o700)
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}

	o, err := c.LocalObject(ctx, id, info.Key, opts)
	if err != nil {
		return err
	}

	// A copy needs no open file, so a folder may have any number of copies.
	stat, err := os.Lstat(o.Path)
	isCopy := err == nil && stat.Mode().IsRegular() && !o.isOriginal
	if isCopy && os.Link(o.Path, path) == nil {
		return o.Close()
	}

	f.open = append(f.open, o)
	return os.Symlink(o.Path, path)
}
