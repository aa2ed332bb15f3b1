package ingest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"path"
	"time"

	"github.com/framedb/framedb/actors/ingest/watch"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// fullTarget is the latest put that had no room.
type fullTarget struct {
	at    time.Time
	size  int64 // of its file
	cause error
}

// storeWhole stores a file unchanged in Input.Target, and then moves or deletes it.
//
// It returns only errors that are not specific to one file.
func (d *dirFetcher) storeWhole(ctx context.Context, f watch.File) error {
	defer d.reportFull()
	if d.now().Sub(d.full.at) < fileRetryInterval && f.Size >= d.full.size {
		d.postponeForRoom(f)
		return nil
	}

	file, err := openDataFile(ctx, d.dir, f)
	if errors.Is(err, fs.ErrNotExist) {
		d.forget(f.Name)
		return nil
	}
	if err != nil {
		d.scheduleRetry(f, leftoverFile{}, err)
		return nil
	}
	defer file.close()

	err = d.putOnce(ctx, file)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case file.hasChanged():
		d.dir.Later(f.Name, 0, "")
	case file.readErr != nil:
		d.scheduleRetry(f, leftoverFile{}, file.readErr)
	case errors.Is(err, wire.ErrCorrupt): // the row of this key is damaged, and others may be intact
		d.scheduleRetry(f, leftoverFile{}, err)
	case err == nil:
		d.setTrouble(nil) // the fetch may go on for long
		d.finish(f, nil, filePrefix{})
	case isUnstorable(err):
		d.finish(f, err, filePrefix{})
	case errors.Is(err, wire.ErrDiskFull): // smaller files may still fit
		d.full = fullTarget{d.now(), f.Size, d.waitingError(f, err)}
		d.postponeForRoom(f)
	default:
		return d.waitingError(f, err)
	}
	return nil
}

func (d *dirFetcher) waitingError(f watch.File, cause error) error {
	return fmt.Errorf("files such as %q wait in %s for the target %s: %w", f.Name, d.Input.Path, d.Input.Target, cause)
}

func (d *dirFetcher) postponeForRoom(f watch.File) {
	d.dir.Later(f.Name, fileRetryInterval, "the target has no room for it")
}

// reportFull shows a full target in the status, until no retry has found it full.
func (d *dirFetcher) reportFull() {
	if d.now().Sub(d.full.at) > 2*fileRetryInterval {
		d.full = fullTarget{}
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.noRoom = d.full.cause
}

// isUnstorable reports whether a put has failed for the file's name or size.
func isUnstorable(err error) bool {
	return errors.Is(err, wire.ErrTooLarge) || (wire.AsError(err).Field == "key" && !errors.Is(err, wire.ErrPrecondition))
}

// putOnce stores a file under the first of its keys that has no other bytes. The keys depend only on
// the file, so a repeat after a crash finds its object.
func (d *dirFetcher) putOnce(ctx context.Context, file *dataFile) error {
	route, err := d.Service.cfg.Router.Route(d.Source)
	if err != nil {
		return err
	}
	ttl := route.Settings.ttl()

	key := objects.Key(file.Name)
	for at := file.At; ; at = at.Add(time.Nanosecond) {
		if err := d.checkKey(ctx, key); err != nil {
			return err
		}

		existing, err := d.Store.Stat(ctx, key)
		if errors.Is(err, wire.ErrNotFound) {
			return d.put(ctx, key, file, ttl, objects.Condition{IfAbsent: true})
		}
		if err != nil {
			return err
		}

		// An object that expires is no copy of a file that is to be kept.
		if existing.Size == file.Size && (existing.Expires.IsZero() || ttl > 0) {
			isCopy, err := d.isCopyOf(ctx, existing, file)
			if isCopy && d.isUnderRule(key) { // the object may be about to reach the rule's age
				return d.put(ctx, key, file, ttl, objects.Condition{IfMatch: []objects.Sum{existing.Sum}})
			}
			if isCopy || err != nil {
				return err
			}
		}
		key = objects.Key(withTimestamp(file.Name, at))
	}
}

func (d *dirFetcher) isUnderRule(key objects.Key) bool {
	if d.Expiry == nil {
		return false
	}

	_, isCovered := d.Expiry().Covering(string(key))
	return isCovered
}

func (d *dirFetcher) put(ctx context.Context, key objects.Key, file *dataFile, ttl time.Duration, condition objects.Condition) error {
	_, err := d.Store.Put(ctx, key, file.reader(), objects.PutOptions{
		Size:        &file.Size,
		ContentType: mime.TypeByExtension(path.Ext(file.Name)),
		TTL:         ttl,
		Condition:   condition,

		// A file that has changed meanwhile must not become an object: its bytes may be of two versions.
		ChecksumAtEnd: func() (*objects.Sum, error) {
			if file.hasChanged() {
				return nil, changedError{file.Name}
			}
			return nil, nil
		},
	})
	return err
}

// isCopyOf reports whether an object has the bytes of a file. It reads the object too, because the
// file is about to be deleted and the object may be damaged.
func (d *dirFetcher) isCopyOf(ctx context.Context, object objects.Info, file *dataFile) (bool, error) {
	summer := objects.NewSummer()
	if _, err := io.Copy(summer, file.reader()); err != nil || summer.Sum() != object.Sum {
		return false, err
	}

	stored, err := d.Store.Get(ctx, object.Key, objects.GetOptions{IfMatch: []objects.Sum{object.Sum}})
	if err == nil {
		defer stored.Close()
		_, err = io.Copy(io.Discard, stored)
	}
	if errors.Is(err, wire.ErrCorrupt) {
		return false, nil
	}
	return err == nil, err
}
