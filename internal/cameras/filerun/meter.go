package filerun

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/ingest"
)

// ingestMeter counts results. It reports the first failure in each file immediately,
// because a camera's stream never ends.
type ingestMeter struct {
	level   ingest.Level
	display Display
	ledger  *ledger // nil unless files make a run

	mu       sync.Mutex
	sum      Summary        // guarded by mu
	results  int            // guarded by mu
	files    []fileProgress // guarded by mu: in sending order; files[:answered] have all their results
	answered int            // guarded by mu
	first    error          // guarded by mu: the error of the first frame that failed
	ended    bool           // guarded by mu: suppresses further output
}

// fileProgress tracks the frames of one file.
type fileProgress struct {
	path   string
	last   int // total number of frames sent up to the end of this file
	failed int
}

// begin attributes the following frames to path.
func (m *ingestMeter) begin(path string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	last := 0
	if n := len(m.files); n > 0 {
		last = m.files[n-1].last
	}
	m.files = append(m.files, fileProgress{path: path, last: last})
}

// sent counts a frame. Call it before sending the frame.
func (m *ingestMeter) sent() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.files[len(m.files)-1].last++
}

func (s *session) newIngestMeter(level ingest.Level) *ingestMeter {
	m := &ingestMeter{level: level, ledger: s.ledger}
	m.display = s.reporter.Display(m.totals)
	return m
}

func (m *ingestMeter) result(r ingest.Result) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.results++
	for m.answered < len(m.files)-1 && m.files[m.answered].last < m.results {
		m.answered++
	}
	switch {
	case r.Error != nil:
		m.failedLocked(m.answered, fmt.Errorf("frame %d was rejected: %w", m.results, r.Error))
		return
	case r.Duplicate:
		m.sum.Duplicates++
	case r.Level.Promise == ingest.Durable && m.level.Promise != ingest.Durable:
		m.sum.Spooled++
	}
	m.sum.Frames++
}

// bad counts a frame or file that could not be sent.
func (m *ingestMeter) bad(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failedLocked(len(m.files)-1, err)
}

// failedLocked counts a failure, and reports it if it is the first in its file.
func (m *ingestMeter) failedLocked(file int, err error) {
	m.sum.Failed++
	if m.first == nil {
		m.first = err
	}
	if file < len(m.files) {
		f := &m.files[file]
		if f.failed++; f.failed > 1 {
			return
		}
		if f.path != "-" && !strings.Contains(err.Error(), f.path) {
			err = fmt.Errorf("%s: %w", f.path, err)
		}
	} else if m.sum.Failed > 1 {
		return
	}
	if !m.ended {
		m.display.Line(err.Error())
	}
}

// currentHasFailed reports whether a part of the current file could not be sent.
func (m *ingestMeter) currentHasFailed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.files[len(m.files)-1].failed > 0
}

// reportLine passes a line to the display.
func (m *ingestMeter) reportLine(text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.display.Line(text)
}

// damage returns the first failure with the name of its file, or nil.
func (m *ingestMeter) damage() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.first == nil {
		return nil
	}
	for _, f := range m.files {
		if f.failed > 0 && f.path != "-" && !strings.Contains(m.first.Error(), f.path) {
			return fmt.Errorf("%s: %w", filepath.Base(f.path), m.first)
		} else if f.failed > 0 {
			break
		}
	}
	return m.first
}

// totals returns the counts so far.
func (m *ingestMeter) totals() Summary {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.totalsLocked()
}

func (m *ingestMeter) totalsLocked() Summary {
	sum := m.sum
	if m.ledger != nil {
		sum.Files = m.ledger.totals()
	}
	return sum
}

// finish closes the display and returns the totals.
func (m *ingestMeter) finish() (sum Summary, err error) {
	m.display.Close() // without mu, because it may wait for a call of totals
	m.mu.Lock()
	defer m.mu.Unlock()
	m.ended = true
	if m.first != nil {
		e := &failedFrames{frames: m.sum.Failed, files: len(m.files), first: m.first}
		for _, f := range m.files {
			e.bad += min(f.failed, 1)
		}
		err = e
	}
	return m.totalsLocked(), err
}

// failedFrames summarizes failures that have already been reported.
type failedFrames struct {
	frames     int
	bad, files int
	first      error
}

func (e *failedFrames) Error() string {
	if e.files > 1 {
		return fmt.Sprintf("%d of %d files failed in whole or in part; the reasons are above", e.bad, e.files)
	}
	return fmt.Sprintf("%s failed; the first reason is above", plural(e.frames, "frame"))
}

func (e *failedFrames) Unwrap() error { return e.first }
