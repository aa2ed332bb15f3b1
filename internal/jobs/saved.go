package jobs

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Saved answers outlive results and versions. Only redo, prune, remove and their input's expiry delete them.

// savedOf returns the objects with an input's saved answers, of all versions.
func (b bucket) savedOf(ctx context.Context, name wire.JobName, input objects.Key) (saved []*bodies.Entry, err error) {
	for entry, err := range b.objects(ctx, savedPrefix(name, input), "", nil) {
		if err != nil {
			return nil, err
		}
		saved = append(saved, entry)
	}
	return saved, nil
}

// expireSaved gives saved answers the expiry of their input. Like correctExpiries, it holds up no work for an error.
func (b bucket) expireSaved(ctx context.Context, saved []*bodies.Entry, expires time.Time) {
	input := &bodies.Entry{Info: objects.Info{Expires: expires}}
	for _, entry := range saved {
		if !entry.Expires.Equal(expires) {
			b.renew(ctx, pair{input, entry})
		}
	}
}

// isOnlyCopy reports whether the answers in a result were not saved before it. That is so for a result of data
// format 9, and after a prune.
func isOnlyCopy(result *bodies.Entry, saved []*bodies.Entry) bool {
	return !slices.ContainsFunc(saved, func(entry *bodies.Entry) bool {
		return entry.User[metaVersion] == result.User[metaVersion] && !entry.Modified.After(result.Modified)
	})
}

// rescue saves the rows of another version's result, which the task's result will replace. A worker does that
// itself for its own version. A repeated call stores nothing twice.
func (w workerParts) rescue(ctx context.Context, t *schedule.Task, result *bodies.Entry, saved []*bodies.Entry) error {
	d := w.results.definition
	isOfOtherVersion := result.User[metaVersion] != "" && !d.isOfVersion(result)
	if !d.Rows || !isOfOtherVersion || !isOnlyCopy(result, saved) {
		return nil
	}

	store := func(key objects.Key, opts bodies.SwapOptions, piece *bytes.Reader) error {
		opts.Expires = t.Expires
		return w.results.swap(ctx, t.Bucket, key, opts, piece, piece.Size(), func() error { return nil })
	}

	err := w.bucket(t.Bucket).copyToSaved(ctx, result, savedPrefix(w.name(), t.Key), store)
	if errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrCorrupt) {
		return nil // nothing is left to keep
	}
	return err
}

// copyToSaved calls store for each piece of a result, with a key that has the prefix.
func (b bucket) copyToSaved(
	ctx context.Context, result *bodies.Entry, prefix string, store func(objects.Key, bodies.SwapOptions, *bytes.Reader) error,
) error {
	r, err := b.store().Get(ctx, result.Key, objects.GetOptions{IfMatch: []objects.Sum{result.Sum}})
	if err != nil {
		return ignore(err, wire.ErrPrecondition) // another worker has replaced it, after its own rescue
	}
	defer r.Close()

	opts := bodies.SwapOptions{PutOptions: objects.PutOptions{Expires: result.Expires}}
	opts.ContentType, opts.User = contentSaved, result.User
	id := objects.SumOf([]byte(result.User[metaVersion] + " " + result.Sum.String()))

	pieces := bufio.NewScanner(r)
	pieces.Buffer(nil, jobwire.MaxSave)
	pieces.Split(splitSaves)

	// The scanner also yields what it has got before an error, and that must not be stored.
	for i := 0; pieces.Scan() && pieces.Err() == nil; i++ {
		key := objects.Key(fmt.Sprintf("%s00%.16s%06d", prefix, id.String(), i))

		err := store(key, opts, bytes.NewReader(pieces.Bytes()))
		if ignore(err, wire.ErrPrecondition) != nil {
			return err
		}
	}
	return pieces.Err()
}

// splitSaves is a bufio.SplitFunc for as many whole lines as fit a save, which workers read into memory.
func splitSaves(data []byte, atEOF bool) (advance int, token []byte, err error) {
	isFull := len(data) >= jobwire.MaxSave
	if len(data) == 0 || (!isFull && !atEOF) {
		return 0, nil, nil
	}

	if end := bytes.LastIndexByte(data, '\n'); end >= 0 {
		data = data[:end+1]
	}
	return len(data), data, nil
}
