package sqlstore

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/unreadable"
)

// neighborPage is how many objects after a key, and from the start, are searched for other bodies.
const neighborPage = 200

// judged calls read, and returns an ErrCorrupt if that fails while other bodies can be read. That sets no
// mark, because the bytes may be intact behind the fault, as when one server of a store is down.
func (o *bodyObject) judged(ctx context.Context, read func() error) error {
	err := read()
	if err == nil || o.b.bucket.Judge == nil || !o.b.marksDamage() || o.sums == nil { // without sums, the database has failed
		return err
	}

	from, to := o.blocks()
	store := o.b.bucket.Store
	piece := bodies.Section{Name: bodies.Name(o.meta.version), Size: o.meta.size, Offset: from, Length: min(bodyPiece, to-from), Check: true}

	return o.b.bucket.Judge.Explain(ctx, unreadable.Read{
		Place: unreadable.Place(o.b.bucket.Identity), Key: o.key,
		Again:     func(context.Context) error { return read() },
		Neighbors: o.neighbors,
		Recheck:   func(ctx context.Context) error { return discardSection(ctx, store, piece) },
	}, err)
}

// neighbors returns a probe that needs no database.
func (o *bodyObject) neighbors(ctx context.Context) (unreadable.Probe, error) {
	var others []bodies.Section
	isTaken := map[version]bool{o.meta.version: true}

	for _, after := range []string{string(o.key), ""} {
		metas, err := o.b.metaPage(ctx, after, neighborPage)
		if err != nil {
			return nil, err
		}

		for _, m := range metas {
			if m.hasBody() && !m.isKnownDamaged() && !isTaken[m.version] {
				isTaken[m.version] = true
				others = append(others, bodies.Section{Name: bodies.Name(m.version), Size: m.size, Length: 1, Check: true})
			}
		}
	}

	store := o.b.bucket.Store
	return func(ctx context.Context) error { return readAny(ctx, store, others) }, nil
}

// readAny tries the sections in a random order, because bad bodies may lie together.
func readAny(ctx context.Context, store bodies.Store, sections []bodies.Section) error {
	var failures []error
	for _, i := range rand.Perm(len(sections)) {
		err := discardSection(ctx, store, sections[i])
		if err == nil {
			return nil
		}

		if errors.Is(err, wire.ErrUnavailable) {
			failures = append(failures, err)
		}
		if len(failures) == unreadable.MaxNeighbors || ctx.Err() != nil {
			return err
		}
	}
	if failures != nil {
		return failures[0]
	}

	// No other body can tell. A store calls a body missing only if it can read the bucket's marker.
	return discardSection(ctx, store, bodies.Section{Size: 1, Length: 1, Check: true})
}

// discardSection returns an ErrUnavailable for any error of the reader.
func discardSection(ctx context.Context, store bodies.Store, s bodies.Section) error {
	body, err := store.Open(ctx, s)
	if err != nil {
		return err
	}
	defer body.Close()

	if _, err := io.CopyN(io.Discard, body, s.Length); err != nil {
		return wire.Errorf(wire.CodeUnavailable, "a body cannot be read: %v", err)
	}
	return nil
}
