// Package filerun sends the frames in files and stored objects to a source, as framedb ingest does.
package filerun

import (
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/video"
)

type Format string

const (
	FormatAuto   Format = "auto"
	FormatImages Format = "images"
	FormatFrames Format = "frames"
)

type RunOptions struct {
	Source  wire.SourceID
	WaitFor []wire.GroupName
	Level   ingest.Level
	FPS     float64
	Sizes   []string
	Pixels  wire.Pixels

	progress func(finished int64) error
	follows  bool // the run continues one whose writer may just have been killed
}

type Options struct {
	RunOptions
	Paths     []string
	Objects   []string
	Recursive bool
	Format    Format
	Size      string
	Count     int64
	TTL       time.Duration
	Start     string
	Period    video.Period
	Decoding  video.Options
	Resume    string
}

// awaitsGroups reports whether pictures make a run too.
func (fl *Options) awaitsGroups() bool { return len(fl.WaitFor) > 0 || fl.Resume != "" }
