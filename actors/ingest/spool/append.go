package spool

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// errClosed is returned by a log that was closed.
var errClosed = errors.New("the spool is closed")

// Append appends all of the records or none, and returns the index of the first. If sync
// is true, they are on disk when it returns, unless Config.SyncEvery delays the sync.
// Append does not retain the payloads.
//
// Errors: ErrOverloaded (the log or the quota is full, or the oldest record is too old)
// and ErrDiskFull, both temporary and with RetryAfter; ErrTooLarge (one payload or their
// sum); I/O errors.
func (l *Log) Append(payloads []Payload, sync bool) (first uint64, err error) {
	l.appending.Lock()
	defer l.appending.Unlock()
	var total int64
	for _, p := range payloads {
		if p.size() > MaxPayload {
			return 0, wire.Errorf(wire.CodeTooLarge, "a record of %d bytes: at most %d", p.size(), MaxPayload)
		}
		total += headerSize + int64(p.size())
	}
	if err := l.admit(total); err != nil {
		return 0, err
	}
	first, err = l.append(payloads, sync)
	if err != nil {
		l.cfg.Quota.release(total)
		return 0, diskError(err)
	}
	return first, nil
}

// admit checks the limits and reserves total bytes of the quota.
func (l *Log) admit(total int64) error {
	d := l.Depth()
	switch {
	case total > l.cfg.MaxBytes:
		return wire.Errorf(wire.CodeTooLarge, "%d bytes at once: the spool has at most %d", total, l.cfg.MaxBytes)
	case d.Bytes+total > l.cfg.MaxBytes:
		return full("the spool is full: %d of %d bytes", d.Bytes, l.cfg.MaxBytes)
	case l.cfg.MaxAge > 0 && d.Records > 0 && l.cfg.Now().Sub(d.Oldest) > l.cfg.MaxAge:
		return full("the oldest frame has been in the spool since %v, longer than %v", d.Oldest.UTC(), l.cfg.MaxAge)
	}
	minFree, whyFull := l.cfg.DiskLimit()
	if free, err := l.cfg.free(l.dir); err == nil && minFree > 0 && free-total < minFree {
		e := wire.Errorf(wire.CodeDiskFull, "%d bytes are free on the spool's disk, and %d must stay free", free, minFree)
		if whyFull != "" {
			e.Message += "; " + whyFull
		}
		e.RetryAfter = retryDiskFull
		return e
	}
	if !l.cfg.Quota.take(total, false) {
		used, max := l.cfg.Quota.Used()
		return full("the spools of this agent are full: %d of %d bytes", used, max)
	}
	return nil
}

// append writes the records and makes them visible. The caller must hold l.appending.
func (l *Log) append(payloads []Payload, sync bool) (first uint64, err error) {
	s, offset, next, err := l.grow()
	if err != nil {
		return 0, err
	}
	now := l.cfg.Now()
	end, err := s.write(offset, header{index: next, at: now}, payloads)
	if err == nil && sync && now.Sub(l.lastSync) >= l.cfg.SyncEvery {
		if err = s.file.Datasync(); err == nil {
			l.lastSync, l.dirty = now, false
		}
	} else {
		l.dirty = true
	}
	if err != nil {
		l.rollBack(s, offset)
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.acked.index == l.next {
		l.oldest = now
	}
	l.bytes += end - s.size
	s.size = end
	l.next += uint64(len(payloads))
	return next, nil
}

// rollBack truncates a failed append and stops using the segment. After a failed sync, the
// kernel may treat unwritten pages as clean.
func (l *Log) rollBack(s *segment, offset int64) {
	s.file.Truncate(offset) // on failure, recovery truncates or skips the rest
	l.mu.Lock()
	defer l.mu.Unlock()
	if offset > 0 {
		s.sealed = true
		return
	}
	for _, pos := range []*position{&l.acked, &l.read} {
		if pos.segment == s { // it is the only segment
			pos.segment, pos.offset = nil, 0
		}
	}
	l.removeLocked(s)
}

// grow returns the segment and offset for the next append. It creates a segment if needed.
func (l *Log) grow() (s *segment, offset int64, next uint64, err error) {
	l.mu.Lock()
	next = l.next
	closed := l.closed
	if n := len(l.segments); n > 0 {
		s = l.segments[n-1]
		offset = s.size
	}
	sealed := s == nil || s.sealed || offset >= l.cfg.SegmentBytes
	l.mu.Unlock()
	switch {
	case closed:
		return nil, 0, 0, errClosed
	case !sealed:
		return s, offset, next, nil
	}
	if s != nil && l.dirty && !s.sealed {
		if err := s.file.Datasync(); err != nil {
			return nil, 0, 0, err
		}
		l.dirty = false
	}
	s = &segment{first: next, nonce: nonce(rand.Uint64())}
	s.path = filepath.Join(l.dir, segmentName(s.first, s.nonce))
	if s.file, err = l.cfg.Open(s.path); err != nil {
		return nil, 0, 0, err
	}
	if err := atomicfile.SyncDir(l.dir); err != nil {
		s.file.Close()
		os.Remove(s.path)
		return nil, 0, 0, err
	}
	l.mu.Lock()
	l.segments = append(l.segments, s)
	l.mu.Unlock()
	return s, 0, next, nil
}

// Sync flushes all appended records to disk.
func (l *Log) Sync() error {
	l.appending.Lock()
	defer l.appending.Unlock()
	l.mu.Lock()
	var s *segment
	if n := len(l.segments); n > 0 && !l.closed {
		s = l.segments[n-1]
	}
	l.mu.Unlock()
	if s == nil || !l.dirty {
		return nil
	}
	if err := s.file.Datasync(); err != nil {
		l.mu.Lock()
		s.sealed = true
		l.mu.Unlock()
		return diskError(err)
	}
	l.dirty, l.lastSync = false, l.cfg.Now()
	return nil
}
