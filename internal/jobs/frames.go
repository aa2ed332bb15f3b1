package jobs

import (
	"fmt"
	"regexp"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// A job with Frames has workers that decode its objects. The agent only keeps them from mixing two rates or sizes.

const (
	maxFPS    = 1000
	maxKeepMS = 100 * 366 * 24 * 3600 * 1000
)

var sizePattern = regexp.MustCompile(`^([1-9][0-9]{0,3}x[1-9][0-9]{0,3})?$`)

// setFrames checks the fields of a hello that only a job with Frames has.
func (d *definition) setFrames(hello *jobwire.Hello) error {
	refuse := func(field, format string, args ...any) error {
		return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
	}

	d.Frames = hello.Frames
	d.Format = d.format()
	isForRecordings := d.Cameras != "" || !d.From.IsZero() || !d.To.IsZero() || d.Fill || hello.KeepMS != 0

	switch {
	case isForRecordings && !d.isOnRecordings():
		return refuse("folder", "cameras, from, to, fill and keep_ms are for a job on recordings: give frames, and the folder recordings/")
	case d.Frames == nil:
		return nil
	case d.Rows:
		return refuse("rows", "an object has rows or frames: give only one of rows and fps")
	case d.Frames.FPS < 0 || d.Frames.FPS > maxFPS:
		return refuse("fps", "%v is out of range: give up to %d, or 0 for all frames", d.Frames.FPS, maxFPS)
	case !sizePattern.MatchString(d.Frames.Size):
		return refuse("size", "%.100q is not a size: give one such as 640x360", d.Frames.Size)
	case hello.KeepMS < 0 || hello.KeepMS > maxKeepMS:
		return refuse("keep_ms", "%d is out of range: give up to 100 years, or 0 for as long as a stage's results", hello.KeepMS)
	}
	return nil
}

func (d *definition) format() string {
	switch {
	case d.Kind == wire.KindTable, d.RowOptions != "", len(d.Checkpointed) > 0:
		return format10
	case d.Kind != "", d.Parts, d.ReadsSource:
		return format8
	case d.Frames != nil:
		return framesFormat
	}
	return definitionFormat
}

func isSameFrames(a, b *jobwire.Frames) bool {
	return a == b || (a != nil && b != nil && *a == *b)
}

// takeFramesOf prepares the change to a version, after Former has been changed. Going back restores its frames.
func (d *definition) takeFramesOf(version string) {
	if d.Frames == nil {
		return
	}

	known := d.FormerFrames
	d.FormerFrames = map[string]*jobwire.Frames{d.Version: d.Frames}
	for _, former := range d.Former {
		if frames := known[former]; frames != nil {
			d.FormerFrames[former] = frames
		}
	}

	if frames := known[version]; frames != nil {
		d.Frames = frames
	}
}

// refusesFrames is the part of refuses that compares the frames.
func (d *definition) refusesFrames(id ID, wanted *definition) error {
	switch {
	case (d.Frames == nil) != (wanted.Frames == nil):
		return wire.InField("name", wire.Errorf(wire.CodeConflict,
			"job %s has %s, and this worker has %s: give the same, or give this job another name", id.Name, describeFrames(d.Frames), describeFrames(wanted.Frames)))
	case d.Version == wanted.Version && !isSameFrames(d.Frames, wanted.Frames):
		return wire.InField("version", wire.Errorf(wire.CodeConflict,
			"version %s of job %s has %s, not %s: give the same, or a new version", d.Version, id.Name, describeFrames(d.Frames), describeFrames(wanted.Frames)))
	}
	return nil
}

func describeFrames(frames *jobwire.Frames) string {
	switch {
	case frames == nil:
		return "no fps"
	case frames.Size == "":
		return fmt.Sprintf("fps=%v", frames.FPS)
	}
	return fmt.Sprintf("fps=%v and size=%s", frames.FPS, frames.Size)
}
