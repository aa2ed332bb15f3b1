package objects

import (
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Content is what GetMany returns for one key: the object, or the reason why it has none.
type Content struct {
	// Info has at least the key.
	Info Info
	Data []byte
	// Err is ErrNotFound, ErrInvalidArgument, ErrForbidden, ErrCorrupt, ErrConflict (the object was
	// replaced while it was read) or ErrTooLarge.
	Err error
}

// GetMany returns whole, verified objects of at most limit bytes each, in the order of the keys. A key
// that cannot be read has its own error, and does not affect the others. Equal keys may share their
// Data. Through an agent, one request brings up to MaxPage objects.
//
// Errors: those of Store that concern all keys, such as ErrUnavailable.
func (s *Store) GetMany(ctx context.Context, keys []Key, limit int64) ([]Content, error) {
	b, err := s.space(ctx)
	if err != nil {
		return nil, err
	}

	contents := make([]Content, 0, len(keys))
	for page := range slices.Chunk(keys, MaxPage) {
		valid := slices.DeleteFunc(slices.Clone(page), func(key Key) bool { return key.Validate() != nil })
		batch := b.GetBatch(ctx, valid, limit)

		for _, key := range page {
			c, found := batch[key]
			if !found {
				c.Data, c.Info, c.Err = s.ReadAll(ctx, key, limit)
			}
			if c.Err != nil && !isAboutKey(c.Err) {
				return nil, c.Err
			}

			c.Info.Key = key
			contents = append(contents, c)
		}
	}
	return contents, nil
}

func isAboutKey(err error) bool {
	kinds := []error{wire.ErrNotFound, wire.ErrInvalidArgument, wire.ErrForbidden, wire.ErrCorrupt, wire.ErrConflict, wire.ErrTooLarge}
	return wire.AsError(err).Field != "framedb_id" && slices.ContainsFunc(kinds, func(kind error) bool { return errors.Is(err, kind) })
}
