package video

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// cutDir is a SharedRecording that notes how it has ended.
type cutDir struct {
	segmentDir
	isCut, hasEnded atomic.Bool
}

func (d *cutDir) Hold(bool)       {}
func (d *cutDir) EndBefore(int64) { d.isCut.Store(true) }
func (d *cutDir) End()            { d.hasEnded.Store(true) }

// numbers returns those of the pictures that have been written so far.
func (d *cutDir) numbers(t *testing.T) (numbers []int) {
	var data []byte
	paths, _ := filepath.Glob(filepath.Join(d.Dir(), "*.ts"))
	for _, path := range paths {
		segment, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, segment...)
	}

	decoder, err := DecodeStream(t.Context(), bytes.NewReader(data), "mpegts", Options{Pixels: wire.PixelsBGR24})
	if err != nil {
		t.Fatal(err)
	}
	defer decoder.Close()

	for f, err := decoder.Next(); err == nil; f, err = decoder.Next() {
		numbers = append(numbers, videotest.Number(t, f.Pictures[0].Size, f.Pictures[0].Data))
	}
	return numbers
}

// readsAhead reports whether ffmpeg follows readAhead, which it ignores from version 7 on.
func readsAhead(t *testing.T) bool {
	var out bytes.Buffer
	if err := Run(t.Context(), "", nil, &out, "-version"); err != nil {
		t.Fatal(err)
	}

	version := release.FindStringSubmatch(out.String())
	if version == nil {
		return false
	}
	major, _ := strconv.Atoi(version[2])
	return major < 7
}

// The first connection must stay open until its decoder has reached the second one's start.
func TestHandoverLosesNothingWhileDecoderStandsStill(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const frames = 400
	noisy := videotest.Spec{Frames: frames, Width: 256, Height: 144, Filter: "noise=alls=30:allf=t", Args: []string{"-qp", "8"}}
	server := videotest.NewCameraWith(t, videotest.Quirks{SmallBuffer: true}, noisy, "")
	first, second := &cutDir{segmentDir: segmentDir(t.TempDir())}, &cutDir{segmentDir: segmentDir(t.TempDir())}
	later := segmentDir(t.TempDir()) // a further ffmpeg would overwrite the second's files

	// The decoder stands still, and the second connection does not start, until both are released.
	var isHeld, wantsSecond atomic.Bool
	released := make(chan struct{})
	releaseBoth := sync.OnceFunc(func() { close(released) })
	defer releaseBoth()

	var recordings atomic.Int64
	w := watch(t, server.URL(), "", Camera{
		pictureTimeout: time.Hour,
		patience:       patience{splitAfter: time.Second / 2, oldAfter: time.Hour},
		Options: Options{Pixels: wire.PixelsBGR24, DirectRead: true, Skip: func() bool {
			if isHeld.Load() {
				<-released
			}
			return true
		}},
		Record: func() Recording {
			switch recordings.Add(1) {
			case 1:
				return first
			case 2:
				wantsSecond.Store(true)
				<-released
				return second
			}
			return later
		},
	})

	// On busy cores, the decoder falls behind before its first frame.
	testkit.Until(t, "the decoder works", testkit.Holds(func() bool { return len(w.events) > 0 || wantsSecond.Load() }))
	isHeld.Store(true)
	testkit.Until(t, "a second connection is wanted", testkit.Holds(wantsSecond.Load))

	if readsAhead(t) {
		beyondBuffers := server.Sent.Load() + 2<<20
		testkit.Until(t, "the camera has sent more than sockets hold, or has given up", testkit.Holds(func() bool {
			return server.Sent.Load() > beyondBuffers || server.Timeouts.Load() > 0
		}))
	} else {
		t.Log("this ffmpeg does not read ahead, so the handover is tested only with a backlog that the sockets hold")
	}
	releaseBoth()

	testkit.Until(t, "the first recording has ended", testkit.Holds(first.hasEnded.Load))
	before := first.numbers(t)
	if !first.isCut.Load() {
		t.Fatalf("got a first recording that ends after %d pictures without a cut, want it to reach the second", len(before))
	}
	for i := 1; i < len(before); i++ {
		if before[i] != (before[i-1]+1)%frames {
			t.Fatalf("got picture %d after %d, want each", before[i], before[i-1])
		}
	}
	if after := second.numbers(t); len(after) == 0 || !slices.Contains(before, (after[0]+frames-1)%frames) {
		t.Errorf("got the pictures %v and then %v, want no gap", before, after)
	}
}

// recordedUpTo returns the clock of a connection that has a keyframe for each checksum, one a second.
func recordedUpTo(t *testing.T, checksums string, end time.Time) (*packetClock, *cutDir) {
	dir := &cutDir{segmentDir: segmentDir(t.TempDir())}
	if err := os.WriteFile(filepath.Join(dir.Dir(), "000000.ts"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	p := &packetClock{recording: dir}
	for i, checksum := range checksums {
		p.noteLine(packet{key: true, checksum: string(checksum), pts: int64(i)*ticksPerSecond + 1}, int64(i)*ticksPerSecond)
	}
	p.set(int64(len(checksums)-1)*ticksPerSecond+1, end, true, true)
	p.began = p.timeOfLocked(0)
	return p, dir
}

func handingOverTo(second *packetClock) *Camera {
	c := &Camera{patience: defaultPatience(), second: &secondConnection{stop: func() {}, done: make(chan struct{})}}
	c.second.packets.Store(second)
	return c
}

func TestHandoverCutsFirstConnectionThatFails(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		checksums string
		end       time.Duration // after the start of the second connection
		want      bool
	}{
		"it has the keyframe":        {"abx", 0, true},
		"the sessions' bytes differ": {"abc", maxLag / 2, true},
		"it is behind":               {"abc", -time.Second, false},
	} {
		first, dir := recordedUpTo(t, c.checksums, now.Add(c.end))
		second, _ := recordedUpTo(t, "x", now)

		handingOverTo(second).settleHandover(first)
		first.end(false)
		if got := dir.isCut.Load(); got != c.want {
			t.Errorf("%s: got a cut: %t, want %t", name, got, c.want)
		}
	}
}

// failingHandover returns a camera whose second connection has recorded the keyframes x and y, up
// to a time, and has then failed.
func failingHandover(t *testing.T, end time.Time) (*Camera, *cutDir) {
	second, dir := recordedUpTo(t, "xy", end)
	c := handingOverTo(second)
	c.second.recording = dir
	second.end(false)
	close(c.second.done)
	return c, dir
}

func (d *cutDir) hasVideo() bool {
	_, err := os.Stat(filepath.Join(d.Dir(), "000000.ts"))
	return err == nil
}

// A promise that the first connection will get that far is no reason to delete the video.
func TestHandoverDeletesVideoOfFailedSecondConnectionOnlyIfFirstHasIt(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		checksums         string        // of the first connection, before it exits
		lead, backlog     time.Duration // lead is how far it has got beyond the second's end
		isUncertain       bool
		want              error
		wantKept, wantCut bool
	}{
		"the first has passed it":     {checksums: "axyb", lead: time.Second},
		"the first fails before it":   {checksums: "ab", lead: -2 * time.Second, backlog: 2 * time.Second, wantKept: true},
		"the first fails within it":   {checksums: "ax", lead: -time.Second, backlog: time.Second, wantKept: true, wantCut: true},
		"the first fails just after":  {checksums: "axy", lead: maxLag / 2, wantKept: true},
		"the first is too slow":       {checksums: "ax", lead: -time.Second, backlog: time.Minute, want: errTooSlow, wantKept: true, wantCut: true},
		"the first only seems beyond": {checksums: "ab", lead: time.Second, isUncertain: true, wantKept: true},
	} {
		camera, secondDir := failingHandover(t, now)
		first, firstDir := recordedUpTo(t, c.checksums, now.Add(c.lead))
		first.isCertain = !c.isUncertain

		if err := camera.protectRecording(t.Context(), first, c.backlog); err != c.want {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
		camera.settleHandover(first)
		first.end(false)

		if kept, cut := secondDir.hasVideo(), firstDir.isCut.Load(); kept != c.wantKept || cut != c.wantCut {
			t.Errorf("%s: got the second kept: %t, and the first cut: %t; want %t and %t", name, kept, cut, c.wantKept, c.wantCut)
		}
		if camera.second != nil || !secondDir.hasEnded.Load() {
			t.Errorf("%s: got a second recording that is still open, want it ended", name)
		}
	}
}

func TestHandoverTakesBackCutIfSecondConnectionEndsSooner(t *testing.T) {
	now := time.Now()
	camera, _ := failingHandover(t, now)
	first, dir := recordedUpTo(t, "axyb", now.Add(time.Second))
	if !first.reaches(camera.second.packets.Load()) {
		t.Fatal("got no cut, want one at the keyframe x")
	}

	camera.settleHandover(first)
	first.end(false)
	if dir.isCut.Load() {
		t.Error("got a cut, want the only copy of the keyframe b kept")
	}
}

// The times of an ffmpeg that was never idle include an unknown backlog.
func TestHandoverCutsNothingByUncertainTimes(t *testing.T) {
	now := time.Now()
	first, dir := recordedUpTo(t, "abcdefgh", now.Add(maxSkew))
	first.isCertain = false
	second, _ := recordedUpTo(t, "x", now)

	camera := handingOverTo(second)
	if err := camera.protectRecording(t.Context(), first, time.Minute); err != errOtherWay {
		t.Fatalf("got %v, want the end of the first connection", err)
	}

	camera.settleHandover(first)
	first.end(false)
	if dir.isCut.Load() {
		t.Error("got a cut, want all video kept")
	}
}

// Video that has waited in the camera makes the times late, even those of an idle ffmpeg.
func TestHandoverAllowsForLateTimes(t *testing.T) {
	const late = 4 * maxSkew
	now := time.Now()
	for name, c := range map[string]struct {
		late, lead             time.Duration // lead is how far the first seems to be beyond the second
		isUncertain, hasExited bool
		want                   bool
	}{
		"certain times":               {late: late, lead: late - time.Second},
		"uncertain times":             {late: late, lead: late - time.Second, isUncertain: true},
		"the first has failed":        {late: late, lead: late - time.Second, hasExited: true},
		"it is beyond in any case":    {late: late, lead: late + time.Second, want: true},
		"a slow clock has lost a day": {late: 24 * time.Hour, lead: latenessLimit + time.Second, want: true},
	} {
		first, _ := recordedUpTo(t, "abcd", now.Add(c.lead))
		first.began = first.began.Add(-c.late)
		first.isCertain, first.hasExited = !c.isUncertain, c.hasExited
		second, _ := recordedUpTo(t, "x", now)

		if reaches, hasPassed := first.reaches(second), first.hasPassed(now); reaches != c.want || hasPassed != c.want {
			t.Errorf("%s: got the second reached: %t, and passed: %t; want both %t", name, reaches, hasPassed, c.want)
		}
	}
}

func TestHandoverKeepsWatchdogAwayOnlyWhilePacketsCome(t *testing.T) {
	first, _ := recordedUpTo(t, "abc", time.Now())
	signs := 0
	conn := &connection{packets: first, alive: func() { signs++ }}

	conn.noteProgress()
	conn.noteProgress()
	first.set(3*ticksPerSecond, time.Now(), true, true)
	conn.noteProgress()
	if signs != 2 {
		t.Errorf("got %d signs of life, want one for each of 2 positions", signs)
	}
}

func TestHandoverProlongsSlowConnectionForLimitedTime(t *testing.T) {
	for backlog, want := range map[time.Duration]error{2 * time.Minute: nil, 6 * time.Minute: errTooSlow} {
		// This process stands for a busy ffmpeg: the thread that looks at it never sleeps.
		first, _ := recordedUpTo(t, "abc", time.Now())
		conn := &connection{packets: first, frames: &pipeline{process: &process{pid: os.Getpid()}}}
		conn.pace.began = time.Now().Add(-backlog)

		ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
		hasSign := false
		conn.alive = func() {
			hasSign = true
			cancel()
		}

		camera := handingOverTo(nil)
		camera.recordsToo = true
		if err := camera.supervise(ctx, conn); err != want || !hasSign {
			t.Errorf("%v behind: got %v, and a sign of life: %t; want %v, and one", backlog, err, hasSign, want)
		}
		cancel()
	}
}

// stuckHandover runs a camera whose decoder is never idle, and whose second connection never starts.
func stuckHandover(t *testing.T, c Camera) *cameraFixture {
	server := videotest.NewCamera(t, slowVideo, "")
	var recordings atomic.Int64
	c.Record = func() Recording {
		if recordings.Add(1) > 1 {
			<-t.Context().Done()
			return nil
		}
		return segmentDir(t.TempDir())
	}
	return watch(t, server.URL(), "", c)
}

// A camera that starts on a busy machine must not seem to be connecting during the whole handover.
func TestHandoverReportsLateFramesOfDecoderThatWasNeverIdle(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var b brake
	b.set(400 * time.Millisecond)
	w := stuckHandover(t, Camera{Options: b.options(), pictureTimeout: time.Hour, patience: patience{oldAfter: time.Second, failAfter: time.Second}})

	f := w.await("")
	for !f.Late {
		f = w.await("")
	}
	if f.Pictures != nil || f.Effort != DecodeAsAsked {
		t.Errorf("got a late frame with %d pictures and the effort %d, want one of the first connection without any", len(f.Pictures), f.Effort)
	}
}

func TestSecondConnectionProbesLessOnlyWithoutBFrames(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	address, err := (&wire.IngestCamera{URL: server.URL()}).Address()
	if err != nil {
		t.Fatal(err)
	}

	for _, hasBFrames := range []bool{true, false} {
		first := new(packetClock)
		first.hasReordered.Store(hasBFrames)
		in, err := (&Camera{Address: address}).newCopier(first).open(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		stdin, toStdin := io.Pipe()
		go in.pump(toStdin)
		list, _ := io.ReadAll(stdin) // pump closes it without an error
		if got := bytes.Contains(list, []byte("max_ts_probe")); got == hasBFrames {
			t.Errorf("B-frames: %t: got a short probe: %t, want the opposite", hasBFrames, got)
		}
	}
}

func TestSecondConnectionKeepsItsRecordingOpenAfterFailure(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	address, err := (&wire.IngestCamera{URL: server.URL()}).Address()
	if err != nil {
		t.Fatal(err)
	}

	dir := &cutDir{segmentDir: segmentDir(t.TempDir())}
	c := Camera{Address: address, Record: func() Recording { return dir }}
	c.startSecond(t.Context(), new(packetClock))
	defer c.endSecond()
	testkit.Until(t, "the second connection records", testkit.Holds(dir.hasVideo))

	server.Stop()
	<-c.second.done
	if !dir.hasVideo() || dir.hasEnded.Load() {
		t.Fatalf("got video: %t, and an end: %t; want video that can still be deleted", dir.hasVideo(), dir.hasEnded.Load())
	}

	c.endSecond()
	if !dir.hasVideo() || !dir.hasEnded.Load() {
		t.Errorf("got video: %t, and an end: %t; want both", dir.hasVideo(), dir.hasEnded.Load())
	}
}

func TestHandoverIsSettledWhenFFmpegExits(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	address, err := (&wire.IngestCamera{URL: server.URL()}).Address()
	if err != nil {
		t.Fatal(err)
	}

	// Nothing supervises the handover of a camera that only copies.
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	failed, secondDir := failingHandover(t, time.Now())
	c := Camera{Address: address, RecordOnly: true, patience: defaultPatience(), Deliver: func(Frame, string) { stop() }}
	c.Record = func() Recording {
		c.second = failed.second
		return segmentDir(t.TempDir())
	}

	err = c.connect(ctx)
	if !secondDir.hasEnded.Load() || !secondDir.hasVideo() {
		t.Errorf("got an open or deleted second recording after %v, want it stored", err)
	}
}

func TestPacketClockKnowsWhenItsConnectionBegan(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "")
	var packets atomic.Pointer[packetClock]

	before := time.Now()
	f := watch(t, server.URL(), "", Camera{RecordOnly: true, connected: func(p *packetClock) { packets.CompareAndSwap(nil, p) }}).await("")
	if began := packets.Load().began; began.Before(before) || began.After(f.arrival) {
		t.Errorf("got %v, want a time between the camera's start, %v, and its first frame", began, before)
	}
}

// hungDir is a recording on a disk that hangs when it ends.
type hungDir struct {
	segmentDir
	hangs    chan struct{} // closed when End has been called
	released <-chan struct{}
}

func (d hungDir) End() {
	close(d.hangs)
	<-d.released
}

// A camera moves wire.CameraKilledWithin after its stop, even if its node's disk hangs.
func TestSecondConnectionStopsWhileFirstRecordingHangs(t *testing.T) {
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 250}, "")
	address, err := (&wire.IngestCamera{URL: server.URL()}).Address()
	if err != nil {
		t.Fatal(err)
	}

	// The decoder stands still until a second connection is wanted.
	released, wantsSecond := make(chan struct{}), make(chan struct{})
	first := hungDir{segmentDir(t.TempDir()), make(chan struct{}), released}
	var delivered, recordings atomic.Int64
	c := Camera{
		Address: address, pictureTimeout: time.Hour, patience: patience{splitAfter: time.Second / 2, oldAfter: time.Hour},
		Deliver: func(Frame, string) { delivered.Add(1) },
		Failed:  func(*Failure) {},
		Options: Options{Pixels: wire.PixelsBGR24, DirectRead: true, Skip: func() bool {
			if delivered.Load() > 0 {
				<-wantsSecond
			}
			return true
		}},
		Record: func() Recording {
			switch recordings.Add(1) {
			case 1:
				return first
			case 2:
				close(wantsSecond)
			}
			return segmentDir(t.TempDir())
		},
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { c.Run(ctx) })
	defer running.Wait()
	defer close(released)
	defer stop()

	<-first.hangs
	second := c.second
	if second == nil {
		t.Fatal("got the end of the first recording without a second connection")
	}

	stop()
	testkit.Until(t, "the second connection has ended", testkit.Holds(second.hasEnded))
}

func TestSecondConnectionThatWasStoppedProvesNoSingleSession(t *testing.T) {
	stopped := make(chan struct{})
	close(stopped)
	c := Camera{second: endedSecond(time.Second), stopped: stopped}

	c.reviewSecond()
	if c.second != nil || !c.oneSessionUntil.IsZero() {
		t.Errorf("got the connection %v and one session until %v, want neither", c.second, c.oneSessionUntil)
	}
}
