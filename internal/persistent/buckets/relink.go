package buckets

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Relink stores an object under its own key with the metadata of opts, and writes none of its bytes.
// original is what the caller has read of it. progress gets the size of each verified piece. s may be nil.
//
// Errors: bodies.ErrNotRelinked, after which the caller copies the object; those of objects.Store.Put.
func (s *Service) Relink(
	ctx context.Context, id wire.FrameDBID, original objects.Info, opts objects.PutOptions, progress func(int64),
) (info objects.Info, err error) {
	if s == nil || original.Linked || original.Size <= bodies.MaxInline {
		return info, bodies.ErrNotRelinked
	}
	if p, found := s.cfg.View().Persistent(id); !found || p.Bodies == nil {
		return info, bodies.ErrNotRelinked
	}

	err = s.Catalog(ctx, id, func(catalog bodies.Catalog) error {
		current, err := catalog.Find(ctx, original.Key)
		if err != nil || current.Sum != original.Sum || !current.Modified.Equal(original.Modified) {
			return bodies.ErrNotRelinked // a failure of the database meets the copy too
		}

		info, err = catalog.Relink(ctx, current, opts, progress)
		return err
	})
	return info, err
}

var (
	_ bodies.Linker = (*Dir)(nil)
	_ bodies.Linker = remote{}
)

// Link implements bodies.Linker with a hard link.
func (d *Dir) Link(_ context.Context, from, to bodies.Name) error {
	if err := d.Probe(); err != nil {
		return err
	}

	path := d.pathOf(to)
	if _, err := os.Stat(filepath.Dir(path)); errors.Is(err, fs.ErrNotExist) {
		if err := d.folderSyncs.makeFolder(filepath.Dir(path)); err != nil {
			return d.explain(err)
		}
	}

	if err := os.Link(d.pathOf(from), path); err != nil {
		return d.explain(errors.Unwrap(err)) // without the names, which are secret
	}
	if err := errors.Join(syncFile(path), d.folderSyncs.syncNameOf(path)); err != nil {
		return d.explain(err)
	}

	d.unrecorded.add(d.id, to)
	return nil
}

// syncFile makes a file's count of links durable. Otherwise the removal of its other name could free it.
func syncFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	return file.Sync()
}

// Link implements bodies.Linker.
func (r remote) Link(ctx context.Context, from, to bodies.Name) error {
	ctx, cancel := context.WithTimeout(ctx, stallLimit)
	defer cancel()

	req, err := r.request(ctx, http.MethodPut, "bodies/"+to.String()+"/link", url.Values{"from": {from.String()}}, nil)
	if err != nil {
		return err
	}

	res, err := r.send(req)
	if err != nil {
		return err
	}
	return res.Body.Close()
}
