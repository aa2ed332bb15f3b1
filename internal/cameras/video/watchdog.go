package video

import (
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// A starting ffmpeg gets its time again, up to maxExtensions times, if it has run or waited for
	// a core during startingLoad of it. On a busy machine, a new one would get no further.
	maxExtensions = 5
	startingLoad  = 0.5
)

// watchdog ends a connection that gives no pictures.
type watchdog struct {
	first, silence time.Duration // how long the first picture may take, and each later one
	end            func(error)

	mu         sync.Mutex
	timer      *time.Timer    // guarded by mu
	load       func() float64 // guarded by mu: of ffmpeg
	extensions int            // guarded by mu: that are left
}

// start begins the wait for the first picture. The caller must call stop.
func (w *watchdog) start() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.timer = time.AfterFunc(w.first, w.expire)
}

// follow takes the loadMeter of an ffmpeg that has just started.
func (w *watchdog) follow(load func() float64) {
	w.mu.Lock()
	defer w.mu.Unlock()

	load() // begins the measurement
	w.load, w.extensions = load, maxExtensions
}

// alive notes a picture.
func (w *watchdog) alive() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.extensions = 0
	w.timer.Reset(w.silence)
}

func (w *watchdog) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.extensions = 0
	w.timer.Stop()
}

func (w *watchdog) expire() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.extensions > 0 && w.load() >= startingLoad {
		w.extensions--
		w.timer.Reset(w.first)
		return
	}
	w.end(&Failure{wire.CauseNoPictures, "no whole picture came in time"})
}
