package buckets

import (
	"context"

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
	if p, found := s.cfg.View().Persistent(id); !found || !p.Layout().IsBucket() {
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
