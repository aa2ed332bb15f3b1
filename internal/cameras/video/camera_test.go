package video

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const login = `admin:s3cret@:/#?%'`

// cameraFixture is a running Camera. It reports a Frame or a *Failure at a time.
type cameraFixture struct {
	t       *testing.T
	events  chan any
	latest  time.Time
	failure *Failure // the latest
}

// longPatience keeps a busy machine from counting as a slow decoder.
func longPatience() patience {
	p := defaultPatience()
	p.splitAfter, p.oldAfter, p.failAfter = 10*time.Minute, 10*time.Minute, 10*time.Minute
	return p
}

// watch runs a camera. Its time limits are minutes, unless the test sets them.
func watch(t *testing.T, url, login string, c Camera) *cameraFixture {
	long := longPatience()
	if c.Options.DirectRead { // ffmpeg waits for each read, so on a busy machine it catches up only by dropping old frames
		long.oldAfter = defaultPatience().oldAfter
	}
	c.patience = cmp.Or(c.patience, long)
	c.pictureTimeout = cmp.Or(c.pictureTimeout, 10*time.Minute)

	w := &cameraFixture{t: t, events: make(chan any, 1<<14)}
	var err error
	if c.Address, err = (&wire.IngestCamera{URL: url, Login: login}).Address(); err != nil {
		t.Fatal(err)
	}
	c.Deliver, c.Failed = func(f Frame, _ string) { w.events <- f }, func(f *Failure) { w.events <- f }
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); c.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	return w
}

// await skips events up to a failure with the cause, or up to a frame if the cause is empty.
func (w *cameraFixture) await(cause string) Frame {
	w.t.Helper()
	var last *Failure
	for timeout := time.After(2 * time.Minute); ; {
		select {
		case <-timeout:
			w.t.Fatalf("waiting for %q; the last failure is %v", cause, last)
		case e := <-w.events:
			if f, ok := e.(Frame); !ok {
				if last = e.(*Failure); strings.Contains(last.Error(), "s3cret") {
					w.t.Errorf("a secret is in %q", last)
				}
				if w.failure = last; last.Cause == cause {
					return Frame{}
				}
			} else if f.Time.Before(w.latest) {
				w.t.Fatalf("the time goes back from %v to %v", w.latest, f.Time)
			} else if w.latest = f.Time; cause == "" {
				return f
			}
		}
	}
}

// fails waits for a failure with the cause, and checks what it says.
func (w *cameraFixture) fails(cause, detail string) {
	w.t.Helper()
	if w.await(cause); !strings.Contains(w.failure.Detail, detail) {
		w.t.Errorf("%q does not say %q", w.failure, detail)
	}
}

func (w *cameraFixture) number(f Frame, size int) int {
	w.t.Helper()
	p := w.picture(f, size)
	return videotest.Number(w.t, p.Size, p.Data)
}

// picture fails the test for a late or damaged frame, which has none.
func (w *cameraFixture) picture(f Frame, size int) Picture {
	w.t.Helper()
	if size >= len(f.Pictures) {
		w.t.Fatalf("got a frame with %d pictures (late: %v, damaged: %v), want %d", len(f.Pictures), f.Late, f.Damaged, size+1)
	}
	return f.Pictures[size]
}

func TestCameraResumesAfterEachFailure(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{}, login)
	w := watch(t, server.URL()+"?token=s3cret", login, Camera{pictureTimeout: 4 * time.Second})
	w.await("")
	server.Frozen.Store(true)
	w.await(wire.CauseNoPictures)
	server.Frozen.Store(false)
	w.await("")
	server.Stop()
	w.await(wire.CauseUnreachable)
	server.Reboot(videotest.Spec{Width: 256, Height: 144, First: 5000})
	if f := w.await(""); w.picture(f, 0).Size != "256x144" || w.number(f, 0) < 5000 {
		t.Errorf("after the reboot: picture %d in %s", w.number(f, 0), f.Pictures[0].Size)
	}
}

func TestCameraRestartsAfterClockJump(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{}, "")
	w := watch(t, server.URL(), "", Camera{Options: Options{FPS: 5}})
	w.await("")
	server.Ahead.Store(600)
	w.await(wire.CauseClockJump)
	if f := w.await(""); f.Time.After(time.Now()) {
		t.Errorf("a frame has the time %v", f.Time)
	}
}

func TestCameraKeepsRateAndTimeAcrossNetworkPause(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{}, login)
	began := time.Now()
	w := watch(t, server.URL(), login, Camera{Options: Options{FPS: 5, Sizes: []string{"320x180", "64x36"}}})
	previous := w.await("")
	server.Stalled.Store(true)
	time.AfterFunc(1500*time.Millisecond, func() { server.Stalled.Store(false) })
	// A delay, be it the network's or the machine's, must not show in the times. Only a quicker frame
	// moves them, and backwards, until the quickest one leaves the clock's window.
	for end := time.Now().Add(2 * time.Second); server.Captured(w.number(previous, 0)).Before(end); {
		f := w.await("")
		n, before := w.number(f, 0), w.number(previous, 0)
		if n != before+5 || w.number(f, 1) != n {
			t.Fatalf("after picture %d come %d and %d", before, n, w.number(f, 1))
		}
		if step := f.Time.Sub(previous.Time); step.Round(time.Millisecond) > f.PTS-previous.PTS && f.arrival.Sub(began) < window {
			t.Fatalf("picture %d is %v after the previous one", n, step)
		}
		if f.Time.Before(server.Captured(before)) || f.Time.After(f.arrival) {
			t.Fatalf("picture %d has the time %v, but was captured at %v and arrived at %v", n, f.Time, server.Captured(n), f.arrival)
		}
		previous = f
	}
	if n := server.Plays.Load(); n != 1 {
		t.Errorf("%d connections", n)
	}
	lists, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range lists {
		if args, _ := os.ReadFile(path); bytes.Contains(args, []byte(strings.TrimPrefix(server.URL(), "rtsp://"))) {
			t.Errorf("the URL is in %q", args)
		}
	}
}

func TestCameraErrorsNameRemedy(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, login)
	watch(t, server.URL(), "admin:s3cret-wrong", Camera{}).fails(wire.CauseLogin, "check the user")
	watch(t, server.URL(), login, Camera{Options: Options{HWAccel: "absent"}}).fails(wire.CauseBadFFmpeg, "no device for absent")
	sha256 := videotest.NewCameraWith(t, videotest.Quirks{SHA256: true}, videotest.Spec{Frames: 1}, login)
	watch(t, sha256.URL(), login, Camera{}).fails(wire.CauseLogin, "SHA-256 digest")
	watch(t, server.URL(), login, Camera{Options: Options{FFmpeg: filepath.Join(t.TempDir(), "absent")}}).await(wire.CauseNoFFmpeg)
}

func TestClockClassifiesDelays(t *testing.T) {
	for name, c := range map[string]struct {
		delay func(pts time.Duration) time.Duration
		cause string
	}{
		"a slow clock":     {func(pts time.Duration) time.Duration { return pts / 200 }, ""},
		"a jump":           {func(pts time.Duration) time.Duration { return -min(pts/time.Minute, 1) * 6 * time.Second }, wire.CauseClockJump},
		"a pause of 8 s":   {func(pts time.Duration) time.Duration { return max(0, 8*time.Second-(pts+time.Second*30)%time.Minute) }, ""},
		"a burst at first": {func(pts time.Duration) time.Duration { return max(0, 8*time.Second-pts) - 8*time.Second }, ""},
	} {
		var k clock
		cause := ""
		for pts := time.Duration(0); pts < time.Hour && cause == ""; pts += 200 * time.Millisecond {
			arrival := pts + c.delay(pts)
			if age, err := k.age(arrival, pts, arrival); err != nil {
				cause = err.(*Failure).Cause
			} else if name == "a pause of 8 s" && age != c.delay(pts) {
				t.Fatalf("%s: the frame at %v has the age %v", name, pts, age)
			}
		}
		if cause != c.cause || k.erratic {
			t.Errorf("%s ends with %q; erratic: %t", name, cause, k.erratic)
		}
	}
}

func TestClockKeepsAgesOfDecoderThatStaysBehind(t *testing.T) {
	for name, backlog := range map[string]func(since time.Duration) time.Duration{
		"a growing backlog": func(since time.Duration) time.Duration { return since / 10 },
		"a creeping one":    func(since time.Duration) time.Duration { return since / 1000 },
		"a constant one":    func(since time.Duration) time.Duration { return min(since, 2*time.Second) },
	} {
		const lastIdle = 10 * time.Second
		var k clock
		for pts := time.Duration(0); pts < 5*time.Minute; pts += 200 * time.Millisecond {
			want := backlog(max(pts-lastIdle, 0))
			if got, err := k.age(pts+want, pts, min(pts, lastIdle)); got != want || err != nil {
				t.Fatalf("%s: got the age %v at %v, want %v: %v", name, got, pts, want, err)
			}
		}
	}
}

func TestClockFollowsArrivalsIfTimestampsAreWrong(t *testing.T) {
	const interval = time.Second / 15
	for name, c := range map[string]struct {
		stamp   func(n time.Duration) time.Duration
		erratic bool
	}{
		"15 stamped as 25":   {func(n time.Duration) time.Duration { return n * time.Second / 25 }, true},
		"15 stamped as 5":    {func(n time.Duration) time.Duration { return n * time.Second / 5 }, true},
		"a drift of 1.3 %":   {func(n time.Duration) time.Duration { return n * interval * 987 / 1000 }, false},
		"they stand still":   {func(n time.Duration) time.Duration { return min(n, 100) * interval }, true},
		"they pause for 8 s": {func(n time.Duration) time.Duration { return (min(n, 100) + max(n-220, 0)) * interval }, true},
		"some stray ahead":   {func(n time.Duration) time.Duration { return n*interval + n%60/59*time.Hour + n%50/49*3*time.Second }, false},
		"some stray back":    {func(n time.Duration) time.Duration { return n*interval - n%60/59*time.Hour }, false},
	} {
		var k clock
		for n := range time.Hour / interval {
			if age, err := k.age(n*interval, c.stamp(n), n*interval); err != nil || age < 0 || age > 2*time.Second {
				t.Fatalf("%s: frame %d has the age %v: %v", name, n, age, err)
			}
		}
		if k.erratic != c.erratic {
			t.Errorf("%s: got erratic %t, want %t", name, k.erratic, c.erratic)
		}
	}
}

func TestClockKeepsAgesAfterNetworkPauseOfIdleDecoder(t *testing.T) {
	var k clock
	for pts := time.Duration(0); pts < time.Minute; pts += 40 * time.Millisecond {
		arrival := pts
		if pts >= 10*time.Second { // the frames of 8 s come at four times their pace
			arrival = max(pts, 18*time.Second+(pts-10*time.Second)/4)
		}
		if age, err := k.age(arrival, pts, arrival); err != nil || age != arrival-pts {
			t.Fatalf("the frame at %v has the age %v: %v", pts, age, err)
		}
	}
}

func TestCaptureTimesFollowWallClockThatStepsBack(t *testing.T) {
	var times captureTimes
	began := time.Unix(1e9, 0)
	for n := time.Duration(1); n < 100; n++ {
		wall := began.Add(n*time.Second - n/50*time.Hour)
		if got := times.next(wall, n*time.Second, 10*time.Millisecond); wall.Sub(got) != 10*time.Millisecond {
			t.Fatalf("frame %d arrives at %v, and has the time %v", n, wall, got)
		}
	}
	wall := began.Add(99*time.Second - time.Hour)
	if got := times.next(wall.Add(time.Second), 100*time.Second, time.Minute); got.Before(wall.Add(-10 * time.Millisecond)) {
		t.Errorf("a late frame goes back to %v", got)
	}
}

func TestCameraWithWrongRateGetsArrivalTimes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCameraWith(t, videotest.Quirks{StampedFPS: 25}, videotest.Spec{FPS: 5, Frames: 25}, "")
	w := watch(t, server.URL(), "", Camera{})
	first := w.await("")
	// By their timestamps, these frames would be 3 s old and more.
	for f := first; f.PTS-first.PTS < 800*time.Millisecond || !f.Time.Equal(f.arrival); {
		f = w.await("")
	}
	if w.failure != nil {
		t.Errorf("it has failed: %v", w.failure)
	}
}

func TestCameraWithOneFrameASecondIsProbedQuickly(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	header25 := videotest.Spec{FPS: 1, Frames: 10, Args: []string{"-bsf:v", "h264_metadata=tick_rate=50"}}
	w := watch(t, videotest.NewCamera(t, header25, "").URL(), "", Camera{})
	if w.await(""); w.failure != nil {
		t.Errorf("it has failed: %v", w.failure)
	}
}

func TestCameraGivesNoFrameBeforeKeyframe(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	// It names no matrix either, so the first connection is replaced.
	server := videotest.NewCameraWith(t, videotest.Quirks{H265: true}, videotest.Spec{Frames: 75, Args: []string{"-g", "75"}}, "")
	w := watch(t, server.URL(), "", Camera{})
	for range 10 {
		w.number(w.await(""), 0) // a gray picture has none
	}
	if w.failure != nil {
		t.Errorf("it has failed: %v", w.failure)
	}
}

func TestCameraDropsFramesAfterLostPacket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 50, Filter: "noise=alls=40:allf=t", Args: []string{"-qp", "10"}}, "")
	w := watch(t, server.URL(), "", Camera{})
	w.await("")
	server.Lose.Store(1)
	f := w.await("")
	for f.Errors == 0 {
		f = w.await("")
	}
	dropped := 0
	for ; f.Damaged && f.Pictures == nil; f = w.await("") {
		dropped++
	}
	if n := w.number(f, 0); dropped == 0 || n%25 != 0 {
		t.Errorf("%d frames are dropped, and then comes picture %d", dropped, n)
	}
}

func TestCameraFallsBackToUDP(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, status := range []int{461, 400} {
		server := videotest.NewCameraWith(t, videotest.Quirks{RefuseTCP: status}, videotest.Spec{Frames: 25}, login)
		w := watch(t, server.URL(), login, Camera{Options: Options{Keyframes: true, Rotate: 180}})
		if a, b := w.await(""), w.await(""); (b.PTS-a.PTS)%time.Second != 0 || w.failure != nil {
			t.Errorf("status %d: keyframes at %v and %v; %v", status, a.PTS, b.PTS, w.failure)
		}
	}
}

func TestCameraWithHDRIsToneMapped(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	// In PQ, this gray has 41 cd/m², which is 131 of 255 if white has 203 cd/m². Its signal is 107.
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25, Filter: "lutyuv=y=108,setparams=color_trc=smpte2084", Args: []string{"-color_trc", "smpte2084"}}, "")
	w := watch(t, server.URL(), "", Camera{Options: Options{Pixels: wire.PixelsBGR24}})
	if gray := w.picture(w.await(""), 0).Data[1]; gray < 126 || gray > 136 || w.failure != nil {
		t.Errorf("the gray is %d; %v", gray, w.failure)
	}
}

func TestCameraGivesUpToneMappingThatIsTooSlow(t *testing.T) {
	c, slow := Camera{transfer: transferPQ}, &Failure{Cause: wire.CauseTooSlow}
	if c.giveUpToneMapping(&Failure{Cause: wire.CauseUnreachable}); c.transfer == "" {
		t.Error("another failure has ended tone mapping")
	}
	if c.giveUpToneMapping(slow); c.transfer != "" || !c.tooSlowForHDR || !strings.Contains(slow.Detail, "HDR") {
		t.Errorf("it maps %q, and says %q", c.transfer, slow)
	}
}
