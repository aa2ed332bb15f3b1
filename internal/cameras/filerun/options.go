package filerun

import (
	"context"
	"io"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// Format says what an input that is not a video contains.
type Format string

// The formats of inputs.
const (
	FormatAuto   Format = "auto"   // detected for each input; only this finds videos
	FormatImages Format = "images" // concatenated pictures
	FormatFrames Format = "frames" // frames with headers, as for /v1/ingest
	FormatData   Format = "data"   // anything; each input is one frame
)

// RunOptions says where frames go, and in which shape.
type RunOptions struct {
	Source wire.SourceID
	// WaitFor, Level and Window are as in [client.RunOptions].
	WaitFor []wire.GroupName
	Level   ingest.Level
	Window  int

	// FPS, Sizes and Pixels apply to the frames of videos; see [VideoOptions].
	FPS    float64
	Sizes  []string
	Pixels wire.Pixels
}

// Options holds the options of [Send]. The caller checks that each value is valid by itself. Send
// checks that they suit the inputs, and its errors name them as the flags of framedb ingest.
type Options struct {
	RunOptions

	// Paths names files and directories, or - for Stdin.
	Paths []string
	Stdin io.Reader
	// Objects names objects as ID/KEY, and prefixes as ID/PREFIX/. They are sent after Paths.
	Objects []string
	// OpenObjects returns the store of an instance that Objects names. Send does not close it.
	OpenObjects func(context.Context, wire.FrameDBID) (*objects.Store, error)
	// Recursive includes the subdirectories of a directory or prefix.
	Recursive bool
	// NoDefaultExcludes also sends what a NAS, Windows and macOS put into a directory, such as @eaDir.
	NoDefaultExcludes bool
	// Kind, Include and Shard select among the files and objects.
	Kind    wire.FileKind
	Include Patterns
	Shard   Shard

	// Format is required.
	Format Format
	// Size, if set, makes each input one frame of that size, whatever it contains.
	Size string
	// Count and TTL apply to frames that have none. They default to the source's settings, and a
	// run refuses them.
	Count *int64
	TTL   time.Duration

	// Start is when the first video begins. The default is its creation time, or else now.
	Start time.Time
	// Period is the part of each video that is sent.
	Period video.Period
	// Decoding says how videos are decoded. RunOptions overrides its FPS, Sizes and Pixels.
	Decoding video.Options
	// VideoFlag names a flag that the user has given and that applies only to videos, if there is
	// one. Send then fails unless an input is a video.
	VideoFlag string

	// Resume is the path of the progress file, or empty.
	Resume string
	// Identity holds, by flag, the settings that decide which frames are sent and to whom. The
	// progress file stores them, and Send refuses a file in which one of them differs.
	Identity map[string]string
}

// awaitsGroups reports whether pictures make a run too.
func (o *Options) awaitsGroups() bool {
	return len(o.WaitFor) > 0 || o.Resume != "" || o.Window > 0 || o.Format == FormatData
}
