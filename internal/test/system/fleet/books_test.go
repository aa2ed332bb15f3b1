package fleet

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// books record which group has got which frame. They are safe for concurrent use.
type books struct {
	mu     sync.Mutex
	frames []*frame          // in the order of their first delivery
	byID   map[string]*frame // by the ID at the camera
	// died is when the server of a camera died. Its frames from before then may be lost.
	died map[wire.SourceID]time.Time
	// hung is when the Redis of a camera stopped. A write that was unanswered then may reach two clusters.
	hung map[wire.SourceID]time.Time
}

// frame is one picture of a camera, through all stages.
type frame struct {
	camera     wire.SourceID
	captured   time.Time
	checksum   uint32
	writer     string // the part of its ID that names an agent's run
	isFirst    bool   // of that writer, since the camera has started or moved
	deliveries map[wire.GroupName]delivery
}

type delivery struct {
	id        string
	node      wire.NodeName
	restarted bool
}

// record enters a delivery, and returns what is wrong with it.
func (b *books) record(group wire.GroupName, node wire.NodeName, got *client.Frame) error {
	var meta struct {
		OriginID string `json:"origin_id"`
	}
	if len(got.Meta) > 0 {
		if err := json.Unmarshal(got.Meta, &meta); err != nil {
			return err
		}
	}
	id, checksum := cmp.Or(meta.OriginID, got.ID), crc32.ChecksumIEEE(got.Data)

	b.mu.Lock()
	defer b.mu.Unlock()

	f := b.byID[id]
	if f == nil {
		f = &frame{camera: got.Origin, captured: got.Time, checksum: checksum, deliveries: map[wire.GroupName]delivery{}}
		f.writer, _, _ = strings.Cut(id, "__")
		f.isFirst = b.writerLocked(f.camera) != f.writer
		b.byID[id] = f
		b.frames = append(b.frames, f)
	}
	earlier, again := f.deliveries[group]
	f.deliveries[group] = delivery{got.ID, node, got.Restarted || earlier.restarted}

	switch {
	case f.checksum != checksum || f.camera != got.Origin:
		return fmt.Errorf("%s differs from the first delivery of %s", got.ID, id)
	case again && earlier.id != got.ID && f.captured.After(b.hung[f.camera]):
		return fmt.Errorf("%s was forwarded twice, as %s and %s", id, earlier.id, got.ID)
	case got.Dropped > 0:
		return fmt.Errorf("%s reports %d dropped frames, want none", got.ID, got.Dropped)
	case got.Restarted && !f.isFirst && b.died[got.Origin].IsZero():
		return fmt.Errorf("%s reports a restart, although its camera has neither moved nor lost a server", got.ID)
	}
	return nil
}

// writerLocked returns the writer of a camera's latest frame.
func (b *books) writerLocked(camera wire.SourceID) string {
	for _, f := range slices.Backward(b.frames) {
		if f.camera == camera {
			return f.writer
		}
	}
	return ""
}

// excuse records that the server of the cameras has died.
func (b *books) excuse(cameras []wire.SourceID, died time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, camera := range cameras {
		b.died[camera] = died
	}
}

// excuseHang records that the Redis of the cameras has stopped.
func (b *books) excuseHang(cameras []wire.SourceID, hung time.Time) {
	b.excuse(cameras, hung)

	b.mu.Lock()
	defer b.mu.Unlock()
	for _, camera := range cameras {
		b.hung[camera] = hung
	}
}

// agreement returns a check that all groups have each frame that one of them has by now.
func (b *books) agreement() func() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	known := slices.Clone(b.frames)

	return func() error {
		b.mu.Lock()
		defer b.mu.Unlock()

		var missing []error
		for _, f := range known {
			if len(f.deliveries) < len(groups) && f.captured.After(b.died[f.camera]) {
				missing = append(missing, fmt.Errorf("the frame of %s at %s has reached only %v", f.camera, f.captured.Format(time.StampMilli), f.deliveries))
			}
		}
		return errors.Join(missing...)
	}
}

// since returns a group's deliveries of the frames that a camera has captured after a time.
func (b *books) since(t time.Time, group wire.GroupName, camera wire.SourceID) (list []delivery) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, f := range b.frames {
		if d, delivered := f.deliveries[group]; delivered && f.camera == camera && f.captured.After(t) {
			list = append(list, d)
		}
	}
	return list
}

// checkArrived checks that each group has n frames of each camera from after a time.
func (b *books) checkArrived(cameras []wire.SourceID, after time.Time, n int) error {
	for _, g := range groups {
		for _, camera := range cameras {
			if got := len(b.since(after, g.Name, camera)); got < n {
				return fmt.Errorf("%s has %d new frames of %s, want %d", g.Name, got, camera, n)
			}
		}
	}
	return nil
}

// checkRestarted checks that each group's first frame after the death has reported the gap.
func (b *books) checkRestarted(cameras []wire.SourceID, died time.Time) error {
	for _, g := range groups {
		for _, camera := range cameras {
			if got := b.since(died, g.Name, camera); !got[0].restarted {
				return fmt.Errorf("%s has got %+v after the death, want the first with restarted", g.Name, got)
			}
		}
	}
	return nil
}

// checkGapReported checks that each group has got a frame with restarted, of each camera and from after a time.
func (b *books) checkGapReported(cameras []wire.SourceID, after time.Time) error {
	for _, g := range groups {
		for _, camera := range cameras {
			if !slices.ContainsFunc(b.since(after, g.Name, camera), func(d delivery) bool { return d.restarted }) {
				return fmt.Errorf("%s has no frame of %s with restarted, want one", g.Name, camera)
			}
		}
	}
	return nil
}

// checkReadOn checks that each group has got its newest frame of a camera on a node.
func (b *books) checkReadOn(node wire.NodeName, camera wire.SourceID) error {
	for _, g := range groups {
		got := b.since(time.Time{}, g.Name, camera)
		if len(got) == 0 {
			return fmt.Errorf("%s has no frame of %s", g.Name, camera)
		}
		if reader := got[len(got)-1].node; reader != node {
			return fmt.Errorf("%s reads %s on %s, want %s", g.Name, camera, reader, node)
		}
	}
	return nil
}
