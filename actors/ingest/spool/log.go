// Package spool is an on-disk queue of records. It holds frames whose target is down or
// slow, and frames that must be durable before they are acknowledged.
//
// A Log is a directory of segment files and one file with the acknowledged position. An
// appended record survives kill -9 and, once synced, a power cut. Open truncates a partly
// written record. Damaged records are reported and skipped individually. See DESIGN.md.
package spool

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// Defaults of Config.
const (
	DefaultSegmentBytes = 64 << 20
	DefaultMaxBytes     = 4 << 30
	// DefaultMinFree leaves disk space for other data, above all the Raft log.
	DefaultMinFree = 256 << 20
)

// Config configures a Log.
type Config struct {
	// SegmentBytes is the size at which a new segment starts. Smaller segments free space
	// sooner but need more files. Default 64 MiB, at most MaxBytes/8.
	SegmentBytes int64
	// MaxBytes bounds the log on disk. Default 4 GiB.
	MaxBytes int64
	// MaxAge limits the age of the oldest unacknowledged record; beyond it, appends are
	// refused. Zero means no limit. Records are never dropped because of their age.
	MaxAge time.Duration
	// MinFree is how many bytes of the disk must stay free. Default 256 MiB. A negative value
	// disables the check.
	MinFree int64
	// DiskLimit, if not nil, returns a MinFree that may change, and what has filled the disk if that is
	// known. It must not block.
	DiskLimit func() (minFree int64, whyFull string)
	// SyncEvery is how long a requested sync may be delayed. Zero syncs before Append returns.
	// A longer time is faster, but a power cut (not a process crash) loses the records
	// appended since the last sync.
	SyncEvery time.Duration
	// Quota bounds this log together with others; nil means no limit.
	Quota *Quota
	// OnDamage, if not nil, is called for each damaged range on the goroutine that found it.
	// It must not call the Log.
	OnDamage func(Damage)
	// Now is the clock; nil is time.Now.
	Now func() time.Time
	// Open opens or creates a file. It lets tests inject faults; nil uses package os.
	Open func(path string) (File, error)

	free func(dir string) (int64, error)
}

func (c *Config) applyDefaults() {
	if c.MaxBytes <= 0 {
		c.MaxBytes = DefaultMaxBytes
	}
	if c.SegmentBytes <= 0 {
		c.SegmentBytes = DefaultSegmentBytes
	}
	c.SegmentBytes = min(c.SegmentBytes, max(c.MaxBytes/8, 1))
	if c.MinFree == 0 {
		c.MinFree = DefaultMinFree
	}
	if c.DiskLimit == nil {
		minFree := c.MinFree
		c.DiskLimit = func() (int64, string) { return minFree, "" }
	}
	if c.OnDamage == nil {
		c.OnDamage = func(Damage) {}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Open == nil {
		c.Open = openFile
	}
	if c.free == nil {
		c.free = freeBytes
	}
}

// Log is an ordered queue on disk. Append, Sync, Depth and Empty are safe for concurrent
// use. Read, Rewind and Ack are for a single consumer.
type Log struct {
	cfg Config
	dir string

	appending sync.Mutex // held by Append and Sync, also while they write
	lastSync  time.Time  // guarded by appending
	dirty     bool       // guarded by appending: the newest segment has unsynced data

	mu       sync.Mutex // never held while something is written
	segments []*segment // guarded by mu; oldest first; the last one grows
	next     uint64     // guarded by mu: index of the next record
	bytes    int64      // guarded by mu: of all segments
	read     position   // guarded by mu: of the next record to read
	acked    position   // guarded by mu: of the first unacknowledged record
	oldest   time.Time  // guarded by mu: when the record at acked was appended
	acks     *ackFile
	closed   bool // guarded by mu

	removing sync.WaitGroup // background removals of segments; added to under mu
}

// position locates a record. Its segment is nil if none existed yet.
type position struct {
	index   uint64
	segment *segment
	offset  int64
}

// Open opens or creates the log in dir, and truncates a partly written record. The log
// must not be open elsewhere.
func Open(dir string, cfg Config) (*Log, error) {
	cfg.applyDefaults()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("spool: %w", diskError(err))
	}
	if err := atomicfile.SyncDir(filepath.Dir(dir)); err != nil {
		return nil, fmt.Errorf("spool: %w", err)
	}
	l := &Log{cfg: cfg, dir: dir, lastSync: cfg.Now()}
	if err := l.recover(); err != nil {
		l.closeFiles()
		return nil, fmt.Errorf("spool %s: %w", dir, err)
	}
	return l, nil
}

// Close syncs and closes the log. It removes the directory of an empty log.
func (l *Log) Close() error {
	err := l.Sync()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil
	}
	l.closed = true
	l.cfg.Quota.release(l.bytes)
	l.closeFiles()
	if err == nil && l.acked.index == l.next {
		for _, s := range l.segments {
			os.Remove(s.path)
		}
		os.Remove(filepath.Join(l.dir, ackName))
		os.Remove(l.dir)
	}
	return err
}

// closeFiles closes all files. The caller must hold mu or have exclusive access to the
// log.
func (l *Log) closeFiles() {
	l.removing.Wait()
	for _, s := range l.segments {
		s.file.Close()
	}
	if l.acks != nil {
		l.acks.file.Close()
	}
}

// Depth describes the unacknowledged records.
type Depth struct {
	Records uint64
	// Bytes is the size on disk, including acknowledged records in segments that are still
	// needed.
	Bytes int64
	// Oldest is when the oldest unacknowledged record was appended, or zero if there is none.
	Oldest time.Time
}

// Depth returns the current backlog.
func (l *Log) Depth() Depth {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := Depth{Records: l.next - l.acked.index, Bytes: l.bytes}
	if d.Records > 0 {
		d.Oldest = l.oldest
	}
	return d
}

// Empty reports whether all records are acknowledged.
func (l *Log) Empty() bool { return l.Depth().Records == 0 }
