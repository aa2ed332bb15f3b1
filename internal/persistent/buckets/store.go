package buckets

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

const (
	// storeKeep is how long the body of a deleted object stays in a store. A reader has no open file
	// there that would keep its version.
	storeKeep = 10 * time.Minute
	// uploadPatience is how long the bytes of a put wait for a store that fails. It is below stallLimit.
	uploadPatience = 20 * time.Second
	// parallelDeletes is how many bodies are deleted at a time. Not all stores can delete a batch.
	parallelDeletes = 16
)

// storeFolder keeps the bodies of one bucket in an S3 store, below the store's prefix:
//
//	ID.IDENTITY/
//	  bucket            the marker: "ID IDENTITY\n"
//	  NAME              a body
type storeFolder struct {
	client *s3client.Client
	store  string // its name in the setting stores
	id     wire.FrameDBID
	prefix string // ends with '/'
	marker string
	// onRefusal is called when a body could not be stored. It may be nil.
	onRefusal func()
}

var _ bodies.Store = (*storeFolder)(nil)

func (f *storeFolder) String() string {
	return fmt.Sprintf("store %s, which has the bodies of bucket %s,", f.store, f.id)
}

// watched returns the store that a database gets.
func (f *storeFolder) watched() watched {
	return watched{store: f, what: f.String(), limit: stallLimit}
}

func (f *storeFolder) keyOf(name bodies.Name) string { return f.prefix + name.String() }

func (f *storeFolder) mark(ctx context.Context) error {
	upload := s3client.Upload{Key: f.prefix + markerFile, Source: strings.NewReader(f.marker), Size: int64(len(f.marker))}
	if err := f.client.Upload(ctx, upload); err != nil {
		return f.explain(err)
	}

	f.client.AwaitWritten(ctx, upload.Key)
	return nil
}

func (f *storeFolder) unmark(ctx context.Context) error {
	return f.explain(f.client.Delete(ctx, f.prefix+markerFile))
}

func (f *storeFolder) isMarked(ctx context.Context) (bool, error) {
	marker, err := f.client.ReadSmall(ctx, f.prefix+markerFile, int64(len(f.marker))+1)
	if s3client.IsMissing(err) {
		return false, nil
	}
	return bytes.Equal(marker, []byte(f.marker)), f.explain(err)
}

// probe returns an ErrUnavailable unless the store has the bucket's marker.
func (f *storeFolder) probe(ctx context.Context) error {
	isMarked, err := f.isMarked(ctx)
	if err != nil || isMarked {
		return err
	}

	return wire.Errorf(wire.CodeUnavailable, "the bodies of bucket %s are not in store %s, where the marker %s/%s%s is missing or wrong: "+
		"correct the agent's setting stores, or restore the store's data", f.id, f.store, f.client.Bucket, f.prefix, markerFile)
}

// Write implements bodies.Store. It asks for the marker first, so a put can wait for a store that is down.
func (f *storeFolder) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	if err := f.probe(ctx); err != nil {
		return err
	}

	upload := s3client.Upload{Key: f.keyOf(name), Source: r, Size: size, Patience: uploadPatience}
	if source, isWatched := r.(*watchedSource); isWatched {
		upload.Progress = source.progress
	}

	err := f.client.Upload(ctx, upload)
	if err != nil && f.onRefusal != nil {
		f.onRefusal()
	}
	return f.explain(err)
}

// Open implements bodies.Store.
func (f *storeFolder) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	key := f.keyOf(s.Name)
	body, err := f.client.OpenRange(ctx, key, s.Offset, s.Length, s.Size)

	isMissing := s3client.IsMissing(err)
	if !isMissing && !errors.Is(err, wire.ErrCorrupt) {
		return body, f.explain(err)
	}

	if err := f.probe(ctx); err != nil {
		return nil, err
	}
	if isMissing {
		return nil, bodies.MissingError{Err: wire.Errorf(wire.CodeCorrupt, "its body %s is missing in store %s", key, f.store)}
	}
	return nil, wire.Errorf(wire.CodeCorrupt, "in store %s, its body %s", f.store, wire.AsError(err).Message)
}

// Remove implements bodies.Store. It also aborts the uploads that an agent's death has left.
func (f *storeFolder) Remove(ctx context.Context, names []bodies.Name) error {
	if err := f.probe(ctx); err != nil {
		return err
	}

	keys := map[string]bool{}
	for _, name := range names {
		keys[f.keyOf(name)] = true
	}
	f.client.AbortUploads(ctx, f.prefix, func(key string) bool { return keys[key] })

	deletes, ctx := errgroup.WithContext(ctx)
	deletes.SetLimit(parallelDeletes)
	for key := range keys {
		deletes.Go(func() error { return f.client.Delete(ctx, key) })
	}
	return f.explain(deletes.Wait())
}

// explain turns an error of the S3 client into one of bodies.Store. A caller must not take the
// store's not_found or forbidden for an answer about its object or its token.
func (f *storeFolder) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}

	cause := wire.AsError(err)
	switch {
	case cause.Code == wire.CodeDiskFull:
		return wire.Errorf(wire.CodeDiskFull, "%v is full: %s", f, cause.Message)
	case cause.Code == wire.CodeTimeout:
		return transient("%v does not answer in time", f)
	case s3client.MayPass(err):
		return transient("%v fails: %s", f, cause.Message)
	}
	return wire.Errorf(wire.CodeUnavailable, "%v refuses; check it and the agent's setting stores: %s", f, cause.Message)
}
