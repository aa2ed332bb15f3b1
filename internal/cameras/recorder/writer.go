package recorder

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// segmentWriter cuts the frames or the results of one source into segments.
type segmentWriter struct {
	recorder *Recorder
	folder   *folder
	kind     wire.RecordingKind
	// A segment ends early at maxBytes, and at a longer pause than maxPause.
	maxBytes int
	maxPause time.Duration
	count    int // of segments

	// These fields describe the open segment.
	file        *os.File // nil if there is none
	buffer      *bufio.Writer
	opened      time.Time
	first, last time.Time // the range of its frames' times
	bytes       int
}

// admit opens the segment that a frame belongs to. The caller then writes the frame to w.buffer.
func (w *segmentWriter) admit(at time.Time, bytes int, afterLoss bool) error {
	isFar := at.Sub(w.first) >= length || w.last.Sub(at) >= length || at.Sub(w.last) > w.maxPause
	if w.file != nil && (afterLoss || isFar || w.bytes >= w.maxBytes) {
		if err := w.sync(); err != nil {
			return err
		}
		w.close()
	}

	if w.file == nil {
		if err := w.open(at, afterLoss); err != nil {
			return err
		}
	}

	w.bytes += bytes
	if at.Before(w.first) {
		w.first = at
	} else if at.After(w.last) {
		w.last = at
	}
	return nil
}

func (w *segmentWriter) open(at time.Time, afterLoss bool) (err error) {
	name := fmt.Sprintf("%06d", w.count)
	if afterLoss {
		name += gapMark
	}
	name += recorded.Extension(w.kind)
	if w.file, err = os.OpenFile(filepath.Join(w.folder.path, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return err
	}
	w.count++
	w.buffer, w.opened, w.first, w.last, w.bytes = bufio.NewWriter(w.file), time.Now(), at, at, 0
	return nil
}

func (w *segmentWriter) sync() error {
	if err := w.buffer.Flush(); err != nil {
		return err
	}
	return w.file.Sync()
}

// close ends the open segment, if there is one. What was not synced may be cut off.
func (w *segmentWriter) close() {
	if w.file != nil {
		w.file.Close()
		w.recorder.close(w.folder, filepath.Base(w.file.Name()))
		w.file = nil
	}
}
