package s3store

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
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/buckets/stall"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

const (
	// Keep is how long the body of a deleted object stays in a store. A reader has no open file
	// there that would keep its version.
	Keep = 10 * time.Minute
	// uploadPatience is how long the bytes of a put wait for a store that fails. It is below stall.Limit.
	uploadPatience = 20 * time.Second
	// parallelDeletes is how many bodies are deleted at a time. Not all stores can delete a batch.
	parallelDeletes = 16
)

// Folder keeps the bodies of one bucket in an S3 store, below the store's prefix:
//
//	ID.IDENTITY/
//	  bucket            the marker: "ID IDENTITY\n"
//	  NAME              a body
type Folder struct {
	client *s3client.Client
	store  string // its name in the setting stores
	id     wire.FrameDBID
	prefix string // ends with '/'
	marker string
	// onRefusal is called when a body could not be stored. It may be nil.
	onRefusal func()
}

var _ bodies.Store = (*Folder)(nil)

func (f *Folder) String() string {
	return fmt.Sprintf("store %s, which has the bodies of bucket %s,", f.store, f.id)
}

// Location says where the bodies lie, for a message.
func (f *Folder) Location() string {
	return fmt.Sprintf("%s/%s in store %s", f.client.Bucket, f.prefix, f.store)
}

// Watched returns the store that a database gets.
func (f *Folder) Watched() stall.Store {
	return stall.Store{Next: f, What: f.String(), Limit: stall.Limit}
}

func (f *Folder) keyOf(name bodies.Name) string { return f.prefix + name.String() }

// Mark writes the marker.
func (f *Folder) Mark(ctx context.Context) error {
	upload := s3client.Upload{Key: f.prefix + folders.MarkerFile, Source: strings.NewReader(f.marker), Size: int64(len(f.marker))}
	if err := f.client.Upload(ctx, upload); err != nil {
		return f.explain(err)
	}

	f.client.AwaitWritten(ctx, upload.Key)
	return nil
}

// Unmark deletes the marker.
func (f *Folder) Unmark(ctx context.Context) error {
	return f.explain(f.client.Delete(ctx, f.prefix+folders.MarkerFile))
}

// IsMarked reports whether the store has the bucket's marker.
func (f *Folder) IsMarked(ctx context.Context) (bool, error) {
	marker, err := f.client.ReadSmall(ctx, f.prefix+folders.MarkerFile, int64(len(f.marker))+1)
	if s3client.IsMissing(err) {
		return false, nil
	}
	return bytes.Equal(marker, []byte(f.marker)), f.explain(err)
}

// Probe returns an ErrUnavailable unless the store has the bucket's marker.
func (f *Folder) Probe(ctx context.Context) error {
	isMarked, err := f.IsMarked(ctx)
	if err != nil || isMarked {
		return err
	}

	return wire.Errorf(wire.CodeUnavailable, "the bodies of bucket %s are not in store %s, where the marker %s/%s%s is missing or wrong: "+
		"correct the agent's setting stores, or restore the store's data", f.id, f.store, f.client.Bucket, f.prefix, folders.MarkerFile)
}

// Write implements bodies.Store. It asks for the marker first, so a put can wait for a store that is down.
func (f *Folder) Write(ctx context.Context, name bodies.Name, r io.Reader, size int64) error {
	if err := f.Probe(ctx); err != nil {
		return err
	}

	upload := s3client.Upload{Key: f.keyOf(name), Source: r, Size: size, Patience: uploadPatience}
	if source, isWatched := r.(*stall.Source); isWatched {
		upload.Progress = source.Progress
	}

	err := f.client.Upload(ctx, upload)
	if err != nil && f.onRefusal != nil {
		f.onRefusal()
	}
	return f.explain(err)
}

// Open implements bodies.Store.
func (f *Folder) Open(ctx context.Context, s bodies.Section) (io.ReadCloser, error) {
	key := f.keyOf(s.Name)
	body, err := f.client.OpenRange(ctx, key, s.Offset, s.Length, s.Size)

	isMissing := s3client.IsMissing(err)
	if !isMissing && !errors.Is(err, wire.ErrCorrupt) {
		return body, f.explain(err)
	}

	if err := f.Probe(ctx); err != nil {
		return nil, err
	}
	if isMissing {
		return nil, bodies.MissingError{Err: wire.Errorf(wire.CodeCorrupt, "its body %s is missing in store %s", key, f.store)}
	}
	return nil, wire.Errorf(wire.CodeCorrupt, "in store %s, its body %s", f.store, wire.AsError(err).Message)
}

// Remove implements bodies.Store. It also aborts the uploads that an agent's death has left.
func (f *Folder) Remove(ctx context.Context, names []bodies.Name) error {
	if err := f.Probe(ctx); err != nil {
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
func (f *Folder) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}

	cause := wire.AsError(err)
	switch {
	case cause.Code == wire.CodeDiskFull:
		return wire.Errorf(wire.CodeDiskFull, "%v is full: %s", f, cause.Message)
	case cause.Code == wire.CodeTimeout:
		return bodies.Transient("%v does not answer in time", f)
	case s3client.MayPass(err):
		return bodies.Transient("%v fails: %s", f, cause.Message)
	}
	return wire.Errorf(wire.CodeUnavailable, "%v refuses; check it and the agent's setting stores: %s", f, cause.Message)
}
