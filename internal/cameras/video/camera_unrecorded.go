package video

import (
	"errors"
	"regexp"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// WatchedRecording is a Recording that wants to know if ffmpeg cannot write it.
type WatchedRecording interface {
	Recording
	// Fail gives the reason. It is called after ffmpeg has exited, and before End.
	Fail(reason string)
}

var (
	// outputError matches an error of the segment output, or of an output that ffmpeg does not name.
	outputError = regexp.MustCompile(`^\[(segment|out#\d+/segment)[ \]]|av_interleaved_write_frame|` +
		`Could not write header|Error submitting a packet to the muxer|Error \w+ bitstream filter`)
	// outputEnded matches those that follow another end. The other outputs are pipes, and have no others.
	outputEnded = regexp.MustCompile(`Broken pipe|Connection reset|Immediate exit|End of file`)
)

// isRecordingError reports whether an error of ffmpeg, given as its line and its text, says that it cannot record.
func isRecordingError(line, text string) bool {
	followsOther := outputEnded.MatchString(text) || consequence.MatchString(text) || noVideo.MatchString(text)
	return !followsOther && outputError.MatchString(line)
}

// isUnwritable reports whether ffmpeg has failed to write the connection's recording.
func (conn *connection) isUnwritable() bool {
	return conn.packets.recording != nil && conn.frames.process.log.unwritable() != ""
}

// errUnwritable ends a connection whose recording has failed. From version 6 on, ffmpeg may go on without it.
var errUnwritable = errors.New(wire.CauseRecording)

// recordingPause keeps a recording that fails again and again from taking the frames with it.
type recordingPause struct {
	hasFailed bool          // the latest recording, soon after its start
	length    time.Duration // of the latest pause
	until     time.Time     // zero if there is none
}

// fail notes a recording that has failed after it has lasted for a while. One failure causes no
// pause, because a full disk is better handled by Camera.Record.
func (r *recordingPause) fail(lasted time.Duration, p patience) {
	if lasted > p.retryAfter {
		*r = recordingPause{}
	}
	if r.hasFailed {
		r.length = min(max(2*r.length, p.retryAfter), p.maxRetryAfter)
		r.until = time.Now().Add(r.length)
	}
	r.hasFailed = true
}

// isOver reports whether there is a pause that has lasted long enough.
func (r *recordingPause) isOver() bool { return !r.until.IsZero() && time.Now().After(r.until) }

// beginRecording returns the recording of a new connection, or nil.
func (c *Camera) beginRecording(in *feed) Recording {
	if c.pause.isOver() {
		c.pause.until = time.Time{}
	}
	if c.Record == nil || in.stills || c.second != nil || !c.pause.until.IsZero() {
		return nil
	}

	recording := c.Record()
	if recording == nil {
		c.pause = recordingPause{}
	}
	return recording
}

// failRecording follows the end of an ffmpeg that could not write its recording.
func (c *Camera) failRecording(p *process, recording Recording, lasted time.Duration) *Failure {
	reason := quotable(p.log.unwritable(), p.secrets)
	if watched, ok := recording.(WatchedRecording); ok {
		watched.Fail(reason)
	}
	if !c.RecordOnly {
		c.pause.fail(lasted, c.patience)
	}
	return &Failure{wire.CauseRecording, reason}
}
