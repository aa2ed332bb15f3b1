package intake

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/metadata"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// maxStaleness is the Config.Staleness at which a camera stops. It is below the time after
	// which another node takes the camera over.
	maxStaleness = 10 * time.Second
	// confirmInterval is how often that is checked.
	confirmInterval = 500 * time.Millisecond
)

func (i *Intake) cameraInput(v *state.View, row *wire.Ingestion) ingest.Input {
	in := ingest.CameraInput{
		Trust: video.TrustOf(row.Camera), Pinned: row.Camera.Node != "", FFmpeg: i.cfg.FFmpeg, HWAccel: i.cfg.HWAccel, DirectRead: i.cfg.DirectRead,
		FPS: row.FPS, Keyframes: row.Keyframes, Rotate: row.Rotate, Fit: row.Fit, Pixels: row.Pixels,
	}
	in.Address, _ = v.Camera(row.Source)
	if row.Record != nil {
		in.Record = *row.Record
		in.RecordAddress, _ = v.RecordAddress(row.Source)
	}
	sizes := row.Sizes
	if len(sizes) == 0 && row.Target == "" {
		for _, m := range v.MappingsOf(row.Source) {
			for _, size := range metadata.Parse(m.Metadata).Sizes {
				if wire.IsSize(size) && !slices.Contains(sizes, size) {
					sizes = append(slices.Clip(sizes), size)
				}
			}
		}
	}
	in.Sizes = strings.Join(sizes, " ")
	return ingest.Input{Kind: ingest.InputCamera, Camera: in}
}

// settingsIndex returns the ModifyIndex of a camera's settings, or 0 if it runs with earlier ones.
func (i *Intake) settingsIndex(f *ingest.Fetcher) uint64 {
	v := i.cfg.View()
	row, found := v.Ingestion(f.Source)
	if !found || row.Camera == nil || i.cameraInput(v, row) != f.Input {
		return 0
	}
	return row.ModifyIndex
}

// rawBytes returns the length of a frame in bgr24. Spaces separate its sizes.
func rawBytes(sizes string) (n int64) {
	for size := range strings.FieldsSeq(sizes) {
		var width, height int64
		fmt.Sscanf(size, "%dx%d", &width, &height) // the sizes are valid
		n += 3 * width * height
	}
	return n
}

// isConfirmed reports whether this node is sure that no other node runs the source's camera.
func (i *Intake) isConfirmed(source wire.SourceID) bool {
	return i.cfg.Staleness() < maxStaleness || !couldBeTakenOver(i.cfg.View(), i.cfg.Node, source)
}

// runMovable runs a camera that is not pinned, except while the leader moves it to another node.
func (i *Intake) runMovable(ctx context.Context, f *ingest.Fetcher) {
	i.cfg.Holds.Run(ctx, f.Source, func(ctx context.Context) {
		i.runConfirmed(ctx, f)
		f.Suspended("it is moving to another node")
	})
}

// runConfirmed runs a camera while this node is sure to be its place. Unlike a queue's elements,
// its frames would be stored twice if two nodes ran it.
func (i *Intake) runConfirmed(ctx context.Context, f *ingest.Fetcher) {
	await := func(ctx context.Context, confirmed bool) {
		for i.isConfirmed(f.Source) != confirmed && retry.Sleep(ctx, retry.NextTick(confirmInterval)) {
		}
	}
	for await(ctx, true); ctx.Err() == nil; await(ctx, true) {
		held, lost := context.WithCancel(ctx)
		task.Run(held, f.Run, func(held context.Context) {
			await(held, false)
			lost()
		})
		lost()
		f.Suspended("the leader is unreachable")
	}
}
