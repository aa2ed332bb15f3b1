// Package diskspace tells how much of a disk must stay free, and what has filled it.
//
// A kubelet keeps unused images until 15 % of its disk are free, and then deletes them until 20 % are. It
// evicts pods below 15 %. So a healthy node may have less than the 20 % that FrameDB leaves free there.
// FrameDB therefore has a share of its own, for which it may go on until 16 % are free. Once it is larger, it
// leaves the full 20 %, because the kubelet cannot make room by deleting FrameDB's files.
package diskspace

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/lib/freespace"
)

// These are in percent of a disk.
const (
	// ownShare is what FrameDB may take although other files leave less than the minimum free.
	ownShare = 10
	// watchMargin is how far above its minimum the files of a disk begin to be counted.
	watchMargin = 5
)

const (
	// restFactor is how many times longer than a count the pause after it is.
	restFactor = 20
	// maxAge is how long a count stands while the free space does not change.
	maxAge = 10 * time.Minute
	// A count is outdated once the free space has changed by one of so many parts of the disk.
	outdatedParts = 200
)

// Minimum is a setting that keeps disk space free.
type Minimum struct {
	Bytes int64
	// Lowest is what stays free while FrameDB has less than its own share. With 0, it has no such share.
	Lowest int64
}

// Config configures a Meter.
type Config struct {
	// Dirs has the directories with FrameDB's files. They need not exist.
	Dirs map[string]Kind
	// Highest returns the highest minimum that applies to the disk of a directory, in bytes.
	Highest func(dir string) int64
	// Measure and Now let tests replace the disk and the clock. They may be nil.
	Measure func(dir string) (freespace.Space, error)
	Now     func() time.Time
}

// Meter watches the disks that it is asked about. It is safe for concurrent use.
type Meter struct {
	cfg Config

	mu    sync.Mutex
	disks map[uint64]*Disk // by device; guarded by mu
}

// New returns a Meter; it starts nothing.
func New(cfg Config) *Meter {
	if cfg.Measure == nil {
		cfg.Measure = freespace.Of
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Meter{cfg: cfg, disks: map[uint64]*Disk{}}
}

// existing returns a directory, or the nearest one above it that exists, and its device.
func existing(dir string) (string, uint64) {
	var info unix.Stat_t
	for unix.Stat(dir, &info) != nil && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	return dir, uint64(info.Dev)
}

// Of returns the disk on which a directory lies or will be created.
func (m *Meter) Of(dir string) *Disk {
	_, device := existing(dir)

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.disks[device] == nil {
		m.disks[device] = &Disk{cfg: &m.cfg, dir: dir}
	}
	return m.disks[device]
}

// Update looks at each disk, and counts FrameDB's files on those that are nearly full. Call it about each
// second, from one goroutine.
func (m *Meter) Update(ctx context.Context) {
	m.mu.Lock()
	disks := slices.Collect(maps.Values(m.disks))
	m.mu.Unlock()

	for _, d := range disks {
		d.update(ctx)
	}
}

// Disk is one file system. It is safe for concurrent use.
type Disk struct {
	cfg *Config
	dir string
	// countedAt and restUntil belong to the goroutine that calls Update.
	countedAt, restUntil time.Time

	mu      sync.Mutex
	usage   *usage // guarded by mu; nil before the first count
	whyFull string // guarded by mu
}

// Limit returns how many bytes must stay free now. whyFull says what has filled the disk, and what to do.
// It is empty if the disk is not nearly full, or has changed since its files were counted. Limit does no I/O.
func (d *Disk) Limit(m Minimum) (minFree int64, whyFull string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	switch u := d.usage; {
	case m.Lowest == 0:
		return m.Bytes, d.whyFull
	case u == nil: // not Bytes, because recordings that find too little room delete their oldest video
		return m.Lowest, d.whyFull
	default:
		// This does not change with FrameDB's own writes, so it holds until the next count.
		afterShare := u.Size - u.others() - u.Size/100*ownShare
		return min(max(afterShare, m.Lowest), m.Bytes), d.whyFull
	}
}

func (d *Disk) update(ctx context.Context) {
	dir, device := existing(d.dir)
	space, err := d.cfg.Measure(dir)
	if err != nil || space.Size == 0 {
		return
	}

	d.mu.Lock()
	latest := d.usage
	d.mu.Unlock()

	isNearlyFull := space.Free < d.cfg.Highest(dir)+space.Size/100*watchMargin
	if !isNearlyFull || !latest.describes(space) {
		d.publish(latest, "")
	}

	start := d.cfg.Now()
	isDue := !latest.describes(space) || start.Sub(d.countedAt) >= maxAge
	if isNearlyFull && isDue && !start.Before(d.restUntil) {
		latest = countUsage(ctx, d.cfg.Dirs, device, space)
		d.countedAt = d.cfg.Now()
		d.restUntil = d.countedAt.Add(restFactor * d.countedAt.Sub(start))
	}

	if isNearlyFull && latest.describes(space) && ctx.Err() == nil {
		d.publish(latest, latest.explain())
	}
}

func (d *Disk) publish(u *usage, whyFull string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.usage, d.whyFull = u, whyFull
}
