// Package capture makes cameras a kind of input. It runs the cameras of this node, and ingests their frames.
package capture

import (
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/ingest/intake"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/demand"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// Config holds the dependencies of Cameras.
type Config struct {
	Node wire.NodeName
	// View returns the latest state.
	View   func() *state.View
	Logger *slog.Logger
	// Registerer gets the metrics; nil for none.
	Registerer prometheus.Registerer

	FFmpeg     string   // empty for the one in PATH
	HWAccel    string   // as in video.Options
	DirectRead bool     // as in video.Options
	Recorder   Recorder // nil for none
	// Consumers are those of this agent. Without them, a camera stores each frame.
	Consumers *demand.Consumers
	// Staleness returns the time since this node last knew that nobody takes its work over; see
	// raftstore.Store.Isolation.
	Staleness func() time.Duration
	// Holds stops the cameras that the leader is moving; nil for none.
	Holds *placement.Holds
}

// Recorder stores the segments that a camera's ffmpeg copies.
type Recorder interface {
	// Begin is called before each connection. After an error, the camera runs unrecorded,
	// and Begin is tried again every few seconds.
	Begin(wire.SourceID, wire.IngestRecord) (video.Recording, error)
}

// Cameras holds what the cameras of one node share. Safe for concurrent use.
type Cameras struct {
	cfg Config
	// The metrics name no source, because there may be a million sources.
	dropped, restarts, decodeErrors prometheus.Counter
}

// New returns Cameras; it starts nothing.
//
// Errors: those of Registerer.
func New(cfg Config) (*Cameras, error) {
	var err error
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: "framedb_ingest_camera_" + name, Help: help})
		if cfg.Registerer != nil {
			err = errors.Join(err, cfg.Registerer.Register(c))
		}
		return c
	}

	cameras := &Cameras{
		cfg:          cfg,
		dropped:      counter("dropped_frames_total", "Decoded frames of cameras that were not stored."),
		restarts:     counter("restarts_total", "Connections to cameras that failed or ended."),
		decodeErrors: counter("decode_errors_total", "Frames of cameras that arrived damaged."),
	}
	return cameras, err
}

// InputOf is the intake.Kind of cameras. View.CameraNode says which node runs one.
func (cs *Cameras) InputOf(v *state.View, row *wire.Ingestion) intake.Input {
	if v.CameraNode(row) != cs.cfg.Node {
		return nil
	}
	return input{cs, settingsOf(v, row)}
}

// input is one camera. It has secrets.
type input struct {
	cameras  *Cameras
	settings settings
}

func (input) Name() string { return "camera" }

func (in input) NewFetcher(service *ingest.Service, source wire.SourceID) intake.Fetcher {
	log := in.cameras.cfg.Logger.With("source", source, "input", in.Name(), "camera", in.settings.Address.String())
	return &fetcher{Cameras: in.cameras, settings: in.settings, service: service, source: source, log: log}
}
