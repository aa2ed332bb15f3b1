package video

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchdogWaitsLongerOnlyForBusyStart(t *testing.T) {
	for name, c := range map[string]struct {
		load       float64
		hasPicture bool
		want       time.Duration
	}{
		"a silent camera":         {0.1, false, 20 * time.Second},
		"a busy machine":          {0.9, false, 2 * time.Minute},
		"silence after a picture": {0.9, true, 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, end := context.WithCancelCause(t.Context())
			defer end(nil)
			w, began := new(Camera).watchdog(end), time.Now()
			w.start()
			defer w.stop()

			w.follow(func() float64 { return c.load })
			if c.hasPicture {
				w.alive()
			}

			<-ctx.Done()
			if got := time.Since(began); got != c.want {
				t.Errorf("%s: got the end after %v, want %v", name, got, c.want)
			}
		})
	}
}
