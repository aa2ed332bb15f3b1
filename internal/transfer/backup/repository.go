package backup

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Config holds the optional dependencies of a Repository.
type Config struct {
	Metrics *Metrics     // nil disables metrics
	Logger  *slog.Logger // nil disables logging
	// Packs puts small objects together. Without it, a backup is as data format 7 wrote it.
	Packs bool
}

// Repository holds the backups of any number of instances at one Target. It is safe for
// concurrent use, also by several processes.
//
// Besides the errors that they list, all methods can return ctx's error or a *wire.Error:
// ErrForbidden (credentials), ErrNotFound and ErrInvalidArgument with Field "bucket",
// ErrUnavailable (no response, untrusted certificate, clock skew), ErrDiskFull,
// ErrOverloaded or ErrTimeout. Field names the field of Target to check, if any.
type Repository struct {
	medium  medium
	root    string // "" or ends with '/'
	log     *slog.Logger
	metrics *Metrics
	bufs    sync.Pool // of *[]byte of PieceSize

	packs     bool
	completed atomic.Int64
}

// New returns a repository without connecting to it. The caller must close it.
//
// Errors: ErrInvalidArgument, with Field set to the JSON name of the invalid field.
func New(t Target, cfg Config) (*Repository, error) {
	medium, root, err := mediumOf(t)
	if err != nil {
		return nil, err
	}
	r := &Repository{medium: medium, root: root, log: cfg.Logger, metrics: cfg.Metrics, packs: cfg.Packs}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}
	r.log = r.log.With("target", t.Name)
	r.bufs.New = func() any { b := make([]byte, PieceSize); return &b }
	return r, nil
}

// Close closes idle connections.
func (r *Repository) Close() { r.medium.Close() }

// Completed counts the backups that this value has made.
func (r *Repository) Completed() int64 { return r.completed.Load() }

// Check tests the target by writing, reading, listing and removing an object.
func (r *Repository) Check(ctx context.Context) error {
	key, data := r.root+".check-"+newRun().String(), []byte("framedb")
	if _, err := r.medium.put(ctx, key, data, false); err != nil {
		return err
	}
	got, _, err := r.medium.getStored(ctx, key, nil, int64(len(data)))
	if err == nil && !bytes.Equal(got, data) {
		err = wire.Errorf(wire.CodeCorrupt, "the target returned wrong data for a test object: %q", got)
	}
	for _, lerr := range r.medium.list(ctx, key) {
		if err == nil {
			err = lerr
		}
	}
	if rerr := r.medium.Delete(ctx, key); err == nil {
		err = rerr
	}
	return err
}

// location is the key prefix that holds the backups of one instance:
//
//	backups/<name>                         the head of a backup
//	data/<2 digits>/<sum>-<size>-<run>     a piece
//	runs/<run>                             the heartbeat of a run
//	marks/<run>                            pieces that no new backup may use: unused or damaged ones
//	clock                                  written to read the server's time
//
// Each operation has a location of its own.
type location struct {
	medium medium
	dir    string // ends with '/'
	log    *slog.Logger
	rot    *rot
}

func (r *Repository) locationOf(id wire.FrameDBID) (location, error) {
	if err := id.Validate(); err != nil {
		return location{}, wire.InField("framedb_id", err)
	}
	return location{medium: r.medium, dir: r.root + string(id) + "/", log: r.log.With("framedb", id), rot: newRot()}, nil
}

const clockName = "clock"

// now returns the target's time. Ages are measured with it, so the agents' clocks do
// not matter.
func (l location) now(ctx context.Context) (time.Time, error) {
	key := l.dir + clockName
	if _, err := l.medium.put(ctx, key, nil, false); err != nil {
		return time.Time{}, err
	}
	_, now, err := l.medium.getStored(ctx, key, nil, 0)
	return now, err
}
