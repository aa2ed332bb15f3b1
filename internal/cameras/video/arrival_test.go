package video

import (
	"testing"
	"time"
	"unsafe"
)

// torn returns t as time.Now gives it after a pause between its two clocks. No function makes such a value.
func torn(t time.Time, pause time.Duration) time.Time {
	type fields struct {
		wall      uint64
		monotonic time.Duration
	}
	(*fields)(unsafe.Pointer(&t)).monotonic += pause
	return t
}

func TestArrivalIgnoresAReadingWithAPauseBetweenItsClocks(t *testing.T) {
	t.Parallel()
	const pause = 8 * time.Millisecond
	start := time.Now()
	resumed := start.Add(pause)
	if got := torn(start, pause).Sub(start); got != pause {
		t.Fatalf("got a monotonic clock that is %v ahead, want %v: the fields of time.Time have changed", got, pause)
	}

	for name, c := range map[string]struct {
		readings []time.Time
		want     time.Time
	}{
		"none":       {[]time.Time{start, resumed}, start},
		"the first":  {[]time.Time{torn(start, pause), resumed, resumed}, resumed},
		"the second": {[]time.Time{start, torn(start, pause), resumed, resumed}, resumed},
	} {
		got := untorn(func() time.Time {
			next := c.readings[0]
			c.readings = c.readings[1:]
			return next
		})
		if got != c.want {
			t.Errorf("a pause in %s: got %v, want %v", name, got, c.want)
		}
	}
}
