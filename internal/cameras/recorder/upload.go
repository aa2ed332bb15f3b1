package recorder

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Quota is the limit that segments share with the spool of ingestion.
type Quota interface {
	// Add counts n more bytes, or fewer if n is negative, even beyond the limit.
	Add(n int64)
	Used() (used, limit int64)
}

const (
	// measureInterval is the pause between two checks of the quota and the disk.
	measureInterval = time.Second
	// spoolShare is the part of the quota, in percent, above which segments are deleted. The
	// rest lets live frames enter the spool meanwhile.
	spoolShare = 90
	// uploadTimeout ends an upload to a database that has stopped answering.
	uploadTimeout = time.Minute
)

// uploadAll keeps an uploader running for each instance that segments wait for, so that one
// that is down holds up no other.
func (r *Recorder) uploadAll(ctx context.Context, quota Quota) {
	var uploaders task.Group
	defer uploaders.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var counted int64
	defer func() { quota.Add(-counted) }()
	tick := time.NewTicker(measureInterval)
	defer tick.Stop()
	for {
		r.dropUnwanted()
		r.reportStranded()

		bytes := r.measure()
		quota.Add(bytes - counted)
		counted = bytes
		used, limit := quota.Used()
		r.evictOldest(max(used-limit/100*spoolShare, r.minFree()-r.freeBytes()))
		for _, id := range r.unattended() {
			uploaders.Go(func() {
				if !task.Repeat(ctx, crashPause, func(ctx context.Context) { r.drain(ctx, id, true) }, r.crashed) {
					r.next(id, false) // leaves the instance to the next uploader
				}
			})
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-r.wake:
		}
	}
}

// Flush uploads what waits, until ctx ends or the first failure of each instance. Call it
// after Run has returned and the cameras have stopped. The rest waits for the next agent.
func (r *Recorder) Flush(ctx context.Context) {
	var uploaders task.Group
	for _, id := range r.unattended() {
		uploaders.Go(func() { r.drain(ctx, id, false) })
	}
	uploaders.Wait()
}

// unattended returns the instances that need an uploader. The caller must drain each.
func (r *Recorder) unattended() (ids []wire.FrameDBID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	routes := r.routes()
	for _, s := range r.waiting {
		if id, exists := routes.of(s); exists && !s.taken && !r.busy[id] {
			r.busy[id], ids = true, append(ids, id)
		}
	}
	return ids
}

// drain uploads the segments of an instance, oldest first, until none is left.
func (r *Recorder) drain(ctx context.Context, id wire.FrameDBID, persist bool) {
	key := findingKey{"upload", string(id)}
	var room roomMaker
	for pauses := retry.NewBackoff(time.Second/2, 5*time.Second); ; {
		s := r.next(id, ctx.Err() == nil)
		if s == nil {
			r.withdraw(key)
			return
		}
		to := r.destinationOf(s)
		err := r.attempt(ctx, s, to)
		if to.target == nil {
			continue // it is stranded
		}
		if err == nil {
			room.uploaded(s.bytes)
			pauses.Reset()
			r.withdraw(key)
			continue
		} else if concernsOneSegment(err) && r.noteRefusal(s) == 1 {
			continue // the others go first
		} else if !persist {
			return
		}

		if errors.Is(err, wire.ErrDiskFull) {
			r.makeRoom(ctx, s, to, &room)
		}
		if room.expectsRoom(time.Now()) {
			pauses.Reset()
		} else if ctx.Err() == nil {
			r.report(key, 0, r.waitingFinding(to.target, err))
		}
		pauses.Sleep(ctx)
	}
}

// concernsOneSegment reports whether other segments may be stored after this error of upload.
func concernsOneSegment(err error) bool {
	failed, isOfFile := errors.AsType[*fs.PathError](err)
	if isOfFile && failed.Op == "open" {
		return !errors.Is(err, unix.EMFILE) && !errors.Is(err, unix.ENFILE)
	}
	return errors.Is(err, wire.ErrTooLarge) || errors.Is(err, wire.ErrInvalidArgument) || errors.Is(err, wire.ErrForbidden)
}

// noteRefusal returns how often a segment has failed by itself.
func (r *Recorder) noteRefusal(s *segment) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	s.refusals++
	return s.refusals
}

// next takes the oldest segment that is now meant for an instance or a set, among those with the fewest
// refusals. If it returns nil, the uploader must end.
func (r *Recorder) next(id wire.FrameDBID, wanted bool) *segment {
	r.mu.Lock()
	defer r.mu.Unlock()
	routes := r.routes()

	var best *segment
	for _, s := range r.waiting {
		name, exists := routes.of(s)
		_, unwanted := routes.whyUnwanted(s)
		if name != id || !exists || s.taken || unwanted || routes.isHeld(s) {
			continue
		}

		if best == nil || s.refusals < best.refusals {
			best = s
		}
		if best.refusals == 0 {
			break
		}
	}

	if best == nil || !wanted {
		delete(r.busy, id)
		return nil
	}
	best.taken = true
	return best
}

// attempt uploads a segment and deletes its file. After an error, the segment waits again.
func (r *Recorder) attempt(ctx context.Context, s *segment, to destination) error {
	err := r.upload(ctx, s, to)
	if err == nil {
		os.Remove(s.path)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.taken = false; err == nil {
		r.waiting = slices.DeleteFunc(r.waiting, func(other *segment) bool { return other == s })
		r.tidyLocked(s.folder)
	}
	return err
}

// upload returns nil if the file is no longer needed: it is stored, or counted as lost.
func (r *Recorder) upload(ctx context.Context, s *segment, to destination) error {
	if to.target == nil {
		return wire.Errorf(wire.CodeNotFound, "%s was removed", to.Instance)
	}
	ttl := s.lifeLeft(to.IngestRecord)
	if ttl < time.Millisecond {
		r.metrics.lost.WithLabelValues(string(lostExpired)).Inc() // it would be gone by now anyway
		return nil
	}
	file, err := os.Open(s.path)
	if errors.Is(err, fs.ErrNotExist) {
		r.recordLoss(s, lostUnreadable, err.Error())
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	content, data, err := s.scan(file)
	jumped := errors.Is(err, recording.ErrClockJump)
	switch {
	case errors.Is(err, recording.ErrEmpty):
		if s.afterLoss {
			r.noteLoss(s.folder.Source, s.written)
		}
		return nil
	case jumped && content.Frames == 0:
		r.recordLoss(s, lostClockJump, err.Error())
		return nil
	case !jumped && err != nil:
		r.recordLoss(s, lostUnreadable, err.Error())
		return nil
	}
	if content.AfterLoss = s.afterLoss; s.kind == wire.RecordedVideo {
		content.Node, content.Connection, content.Sequence = r.cfg.Node, filepath.Base(s.folder.path), s.sequence
		content.Rotate = s.folder.Rotate
	}
	// With a deadline, the store would wait that long for a database that is down.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(uploadTimeout, cancel).Stop()
	err = recording.Put(ctx, r.cfg.Store(to.target.ID), s.folder.Source, &content, data, ttl, r.cfg.Clocks.Present())
	if errors.Is(err, context.Canceled) {
		return fmt.Errorf("the database has not answered for %v", uploadTimeout)
	} else if err != nil {
		return err
	}
	r.metrics.stored(s.folder.Source, content.Bytes)
	r.noteDetour(to)
	if jumped {
		r.recordLoss(s, lostClockJump, recording.ErrClockJump.Error())
	}
	return nil
}

// scan describes a segment, and returns what is to be stored of its file.
func (s *segment) scan(file *os.File) (recording.Segment, io.ReaderAt, error) {
	if s.kind == wire.RecordedResults {
		content, lines, err := recording.ScanResults(file)
		return content, bytes.NewReader(lines), err
	}

	if s.kind == wire.RecordedFrames {
		content, err := recording.ScanFrames(file)
		return content, file, err
	}

	stamped, err := recording.StampVideo(file)
	if err != nil {
		return recording.Segment{}, nil, err
	}
	content, err := s.scanVideo(io.NewSectionReader(stamped, 0, math.MaxInt64))
	return content, stamped, err
}

func (s *segment) scanVideo(file io.Reader) (recording.Segment, error) {
	if s.zero.IsZero() {
		if _, err := recording.ScanVideo(file, s.written, s.written); errors.Is(err, recording.ErrEmpty) || errors.Is(err, recording.ErrCodec) {
			return recording.Segment{}, err
		}
		return recording.Segment{}, errors.New("the connection ended before its video had a time")
	}
	return recording.ScanVideo(file, s.zero, s.ended)
}

// lifeLeft returns for how long a segment is still to be kept. Shorter settings apply to it only if it
// is younger than they allow, so that no change discards what waits.
func (s *segment) lifeLeft(now wire.IngestRecord) time.Duration {
	age := max(time.Since(s.written), 0)
	if left := retentionOf(now) - age; left >= time.Millisecond {
		return left
	}
	return retentionOf(s.folder.Record) - age
}

func retentionOf(r wire.IngestRecord) time.Duration {
	return time.Duration(cmp.Or(r.Keep, wire.DefaultRecordKeep)) * time.Millisecond
}

// measure returns the bytes of all segments on disk, and closes those that cameras have finished.
func (r *Recorder) measure() (bytes int64) {
	r.mu.Lock()
	for _, s := range r.waiting {
		bytes += s.bytes
	}
	r.metrics.waiting.Set(float64(bytes))
	open := make([]*folder, 0, len(r.open))
	for f := range r.open {
		open = append(open, f)
	}
	r.mu.Unlock()
	for _, f := range open {
		bytes += r.collect(f)
	}
	return bytes
}

// freeBytes returns the free bytes of the disk, or a large number if they are unknown.
func (r *Recorder) freeBytes() int64 {
	disk, _ := freespace.Of(r.cfg.Dir)
	return disk.Free
}

// evictOldest deletes the oldest waiting segments to free excess bytes. It spares the newest one of
// each source, so that a full spool does not stop uploads that work. Results go last.
func (r *Recorder) evictOldest(excess int64) {
	for _, s := range r.takeOldest(excess) {
		r.recordLoss(s, lostSpoolFull, "the spool or its disk was full")
	}
}

func (r *Recorder) takeOldest(excess int64) (deleted []*segment) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if excess <= 0 {
		return nil
	}
	newest := map[wire.SourceID]*segment{}
	for _, s := range r.waiting {
		newest[s.folder.Source] = s
	}
	for _, results := range []bool{false, true} {
		r.waiting = slices.DeleteFunc(r.waiting, func(s *segment) bool {
			if excess <= 0 || s.taken || newest[s.folder.Source] == s || (s.kind == wire.RecordedResults) != results {
				return false
			}
			excess, deleted = excess-s.bytes, append(deleted, s)
			return true
		})
	}
	for _, s := range deleted {
		os.Remove(s.path)
		r.tidyLocked(s.folder)
	}
	return deleted
}

// minFree returns how many bytes waiting segments must leave free now.
func (r *Recorder) minFree() int64 {
	if r.cfg.DiskLimit == nil {
		return r.cfg.MinFree
	}

	minFree, _ := r.cfg.DiskLimit()
	return minFree
}
