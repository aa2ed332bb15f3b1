package recorder

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/shell"
)

// Begin prepares the recording of one connection to a camera. It reports its error as a finding,
// and counts the time until a call succeeds as lost. So call it every few seconds until then.
func (r *Recorder) Begin(source wire.SourceID, to wire.IngestRecord) (video.Recording, error) {
	key := findingKey{"camera", string(source)}
	f, err := r.begin(folderInfo{Source: source, Record: to, Rotate: r.rotationOf(source)})
	if err == nil && r.freeBytes() < recording.MinFree {
		r.end(f)
		err = fmt.Errorf("the disk of %s is full", r.cfg.Dir)
	}
	if err != nil {
		r.recordRefusal(source)
		r.report(key, lossReportTTL, wire.Finding{Grade: wire.GradeWrong, Source: source,
			What:   fmt.Sprintf("camera %s is not recorded on node %s: %v", source, r.cfg.Node, err),
			Remedy: "Free some space in the data directory.", Command: shell.Join("df", "-h", filepath.Dir(r.cfg.Dir))})
		return nil, err
	}
	if r.withdraw(key); r.endRefusal(source) {
		r.reportLoss(source, "segments", "the data directory could not be written", "Keep some space free in the data directory.")
	}
	return connection{r, f, source}, nil
}

// rotationOf returns a camera's setting, or nil if it has none. The camera connects again when that changes.
func (r *Recorder) rotationOf(source wire.SourceID) *int {
	if r.cfg.View == nil {
		return nil
	}

	row, found := r.cfg.View().Ingestion(source)
	if !found {
		return nil
	}
	return new(row.Rotate)
}

// connection records one connection to a camera.
type connection struct {
	recorder *Recorder
	folder   *folder
	source   wire.SourceID
}

var (
	_ video.SharedRecording  = connection{}
	_ video.WatchedRecording = connection{}
	_ video.RetimedRecording = connection{}
)

// Dir returns the directory for ffmpeg's segments.
func (c connection) Dir() string { return c.folder.path }

// Clock notes the capture time of a frame. It never blocks.
func (c connection) Clock(pts int64, at time.Time) {
	c.recorder.copies.extend(c.source, at)

	now := time.Now()
	zero := time.Unix(0, at.UnixNano()-pts*100_000/9) // a tick is 1/90,000 s
	reading := &clockReading{zero: zero, wall: now.Round(0), taken: now}
	c.folder.clock.Store(reading)
	c.folder.began.CompareAndSwap(nil, reading)
}

// Respace puts the last segment between its true start and its last write. If that fails, it keeps the latest offset.
func (c connection) Respace(lag time.Duration) {
	c.recorder.collect(c.folder)

	c.folder.mu.Lock()
	defer c.folder.mu.Unlock()
	files, began := c.folder.unclosed(), c.folder.began.Load()
	if len(files) != 1 || began == nil {
		return
	}

	path := filepath.Join(c.folder.path, files[0].Name())
	info, err := os.Stat(path)
	isRespaced := false
	if err == nil {
		isRespaced, err = recording.RespaceVideo(path, began.zero, info.ModTime().Add(-lag))
	}

	if err != nil {
		c.recorder.cfg.Logger.Warn("cannot correct the times of a segment", "source", c.source, "err", err)
	} else if isRespaced {
		c.folder.clock.Store(began)
	}
}

// Hold keeps the segments from being closed.
func (c connection) Hold(on bool) { c.folder.held.Store(on) }

// EndBefore cuts off the video that another connection has too, or that follows a jump of the clock.
func (c connection) EndBefore(pts int64) {
	c.folder.mu.Lock()
	defer c.folder.mu.Unlock()

	for _, file := range c.folder.unclosed() {
		if err := recording.CutVideo(filepath.Join(c.folder.path, file.Name()), pts); err != nil {
			c.recorder.cfg.Logger.Warn("cannot cut a segment", "source", c.source, "err", err)
		}
	}
}

// Fail reports that ffmpeg could not write the segments.
func (c connection) Fail(reason string) {
	c.recorder.metrics.lost.WithLabelValues(string(lostUnreadable)).Inc()
	c.recorder.reportLoss(c.source, "segments", "ffmpeg cannot write them: "+reason,
		"Check the disk of the data directory, and that the camera sends H.264 or H.265.")
}

// End takes the last segments, after ffmpeg has exited.
func (c connection) End() { c.recorder.end(c.folder) }
