package recorder

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/lib/findings"
)

const (
	// roomDelay is how long a database may take to offer the space of deleted segments.
	roomDelay = 3 * time.Second
	// bucketRoomDelay is that time for a bucket, whose files may stay until its owner's next sweep.
	bucketRoomDelay = 6 * time.Second
	// maxSurplus is how many more bytes are deleted than wait, step by step, while no room appears.
	// InnoDB frees whole extents, and keeps some for itself.
	maxSurplus  = 16 << 20
	surplusStep = 2 << 20
)

// roomMaker lets the oldest video of an instance make room on its full disk. A database's files do
// not shrink, so the disk cannot tell when enough is deleted. An uploader therefore keeps an account.
type roomMaker struct {
	freed   int64 // bytes that were deleted, less those that were uploaded since
	freedAt time.Time
	delay   time.Duration // until that shows; zero means roomDelay
}

// due returns how many bytes to delete after a refused upload.
func (m *roomMaker) due(waiting int64, now time.Time) int64 {
	switch {
	case m.freed < waiting:
		return waiting - m.freed
	case m.expectsRoom(now):
		return 0
	}
	return max(0, min(surplusStep, waiting+maxSurplus-m.freed))
}

func (m *roomMaker) expectsRoom(now time.Time) bool {
	return now.Sub(m.freedAt) < cmp.Or(m.delay, roomDelay)
}

func (m *roomMaker) uploaded(bytes int64) { m.freed = max(0, m.freed-bytes) }

// gainsRoom reports whether deleting is known to make room in an instance.
func gainsRoom(p *wire.PersistentInstance) bool {
	if b := p.Bodies; b != nil {
		return b.Node != "" || b.Size != "" // of a store's own space, FrameDB knows nothing
	}
	return p.External == nil && !findings.NeverFreesSpace(p)
}

// makeRoom answers an upload that got ErrDiskFull.
func (r *Recorder) makeRoom(ctx context.Context, s *segment, to destination, m *roomMaker) {
	p := to.target
	if !gainsRoom(p) {
		return
	}
	if p.Layout().IsBucket() {
		m.delay = bucketRoomDelay
	}

	due := m.due(r.waitingBytes(to.Instance), time.Now())
	if due == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	done, err := recording.Free(ctx, recording.Instance{ID: p.ID, Store: r.cfg.Store(p.ID), Patience: listTimeout}, due)
	if err != nil {
		r.cfg.Logger.Debug("recordings could not make room", "framedb_id", p.ID, "err", err)
	}
	if done.Segments == 0 {
		return
	}

	m.freed += done.Bytes
	m.freedAt = time.Now()
	r.metrics.trimmed.Add(float64(done.Segments))
	if size, isLimit := r.limitingSize(ctx, p, done.Bytes+s.bytes); isLimit {
		r.report(findingKey{"trim", string(p.ID)}, trimKept, trimFinding(p, done, size))
	} else {
		r.report(findingKey{"room", string(p.ID)}, trimKept, roomFinding(p, done))
	}
}

// limitingSize returns the size of a bucket, and whether it leaves no room for so many more bytes.
func (r *Recorder) limitingSize(ctx context.Context, p *wire.PersistentInstance, bytes int64) (float64, bool) {
	if p.Bodies == nil || p.Bodies.Size == "" {
		return 0, false
	}

	used, size, err := r.cfg.Usage(ctx, p)
	return size, err == nil && used+float64(bytes) > size
}

// roomFinding reports that segments were deleted because a disk is full.
func roomFinding(p *wire.PersistentInstance, done recording.Trimmed) wire.Finding {
	f := wire.Finding{Grade: wire.GradeWarning, Notice: true, Storage: p.ID,
		Remedy: "Free or enlarge the disk, or delete other objects of the instance.", Command: "framedb storage info " + string(p.ID)}
	disk := fmt.Sprintf("the disk of persistent instance %s, whose --size is %s", p.ID, p.StorageSize)
	if p.Layout().IsBucket() {
		disk = "the disk of bucket " + string(p.ID)
		f.Remedy, f.Command = "Free or enlarge the disk, delete other objects of the bucket, or lower --record-keep.", "framedb bucket list"
	}

	f.What = fmt.Sprintf("only %.1f hours of recordings fit on %s: its oldest segments are deleted early", done.Kept.Hours(), disk)
	return f
}

func (r *Recorder) waitingBytes(id wire.FrameDBID) (bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	routes := r.routes()
	for _, s := range r.waiting {
		if name, _ := routes.of(s); name == id {
			bytes += s.bytes
		}
	}
	return bytes
}
