// Package demo runs and checks FrameDB's main use case. A camera writes JPEG frames in
// several sizes, two consumer groups receive them, and one consumer is killed halfway. No
// frame may be lost, changed or left over. For comparison, the same frames also go through
// plain Redis. See DESIGN.md.
package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// Options configure a run. Start from Defaults.
type Options struct {
	// Input is a directory of JPEG files, one per frame, which are repeated as needed. If it
	// is empty, pictures are generated.
	Input string
	// Frames is the number of frames to write, at FPS frames per second.
	Frames, FPS int
	// Cluster is created on NodeTag with Replicas members, unless it exists.
	Cluster  wire.ClusterName
	Replicas int
	// NodeTag defaults to the first tag of the agent's node.
	NodeTag wire.NodeTag
	Source  wire.SourceID
	// Command is the start of suggested command lines, such as "framedb --addr host:port".
	Command string
	// Program is the path and first arguments of the child processes; Part.Args are appended.
	// Required.
	Program []string
	// Keep keeps the cluster and the mapping. Otherwise the run removes what it created.
	Keep bool

	// Progress is called with the number of frames written and the number received by all
	// groups together. It must not block. Required.
	Progress func(written, received, total int)
	// Note receives one line for each step. Required.
	Note func(line string)
}

// Defaults returns the options for ten seconds of one camera.
func Defaults() Options {
	return Options{Frames: 250, FPS: 25, Cluster: "demo", Replicas: 3, Source: "demo-cam", Command: "framedb", Keep: true,
		Progress: func(int, int, int) {}, Note: func(string) {}}
}

// Bounds of Options.
const (
	maxFrames = 1_000_000
	maxFPS    = 1000
)

func (o *Options) validate() error {
	switch {
	case o.Frames < 1 || o.Frames > maxFrames:
		return invalid("frames", "%d is out of range: give 1 to %d", o.Frames, maxFrames)
	case o.FPS < 1 || o.FPS > maxFPS:
		return invalid("fps", "%d is out of range: give 1 to %d", o.FPS, maxFPS)
	}
	if o.Input != "" {
		if _, err := openDir(o.Input); err != nil {
			return err
		}
	}
	return o.Source.Validate()
}

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}

// Run runs the demo. A failed check is not an error; see Report.Err.
//
// Errors: ErrInvalidArgument, ErrConflict (the source is already in use), ctx.Err(), and
// failures of the cluster, the data path or a child process. Run deletes its frames even
// after an error.
func Run(ctx context.Context, cfg client.Config, o Options) (_ Report, err error) {
	if err := o.validate(); err != nil {
		return Report{}, err
	}
	control, err := client.New(cfg)
	if err != nil {
		return Report{}, err
	}
	defer control.Close()
	stage, err := setUp(ctx, control, o)
	defer func() { err = errors.Join(err, stage.tearDown(ctx)) }()
	if err != nil {
		return Report{}, err
	}
	cfg.NodeTags = []wire.NodeTag{stage.tag}
	db, err := client.Open(ctx, cfg)
	if err != nil {
		return Report{}, fmt.Errorf("opening the data path: %w", err)
	}
	defer db.Close()
	cluster, mapping, err := db.Cluster(ctx, o.Source)
	if err != nil {
		return Report{}, err
	}
	// Using the time as the restart counter makes this run's keys unique.
	report, err := newRun(o, stage.tag, uint64(time.Now().UnixMilli())).do(ctx, cluster)
	if err == nil && report.Err() == nil {
		report.VideoFrames, err = playVideo(ctx, db, o, stage.tag, metadata.Parse(mapping.Metadata).Sizes)
	}
	return report, err
}
