package video

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/videotest"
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

// Issue 67: the camera closed the first connection before its decoder had reached the second one's start.
func TestHandoverLosesNothingWhileDecoderStandsStill(t *testing.T) {
	t.Parallel()
	const frames = 400
	noisy := videotest.Spec{Frames: frames, Width: 256, Height: 144, Filter: "noise=alls=30:allf=t", Args: []string{"-qp", "8"}}
	server := videotest.NewCameraWith(t, videotest.Quirks{SmallBuffer: true}, noisy, "")
	first, second := &cutDir{segmentDir: segmentDir(t.TempDir())}, &cutDir{segmentDir: segmentDir(t.TempDir())}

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
			if recordings.Add(1) == 1 {
				return first
			}
			wantsSecond.Store(true)
			<-released
			return second
		},
	})
	w.await("")
	isHeld.Store(true)
	polltest.Until(t, "a second connection is wanted", polltest.Holds(wantsSecond.Load))

	if readsAhead(t) {
		beyondBuffers := server.Sent.Load() + 2<<20
		polltest.Until(t, "the camera has sent more than sockets hold, or has given up", polltest.Holds(func() bool {
			return server.Sent.Load() > beyondBuffers || server.Timeouts.Load() > 0
		}))
	}
	releaseBoth()

	polltest.Until(t, "the first recording has ended", polltest.Holds(first.hasEnded.Load))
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
	return p, dir
}

func handingOverTo(second *packetClock) *Camera {
	c := &Camera{patience: defaultPatience(), second: &secondConnection{done: make(chan struct{})}}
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

func TestHandoverDeletesVideoOfFailedSecondConnectionIfFirstHasIt(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		backlog       time.Duration
		hasFirstEnded bool
		wantKept      bool
	}{
		"the first goes on":     {2 * time.Second, false, false},
		"the first is too slow": {time.Minute, false, true},
		"the first has ended":   {2 * time.Second, true, true},
	} {
		first, _ := recordedUpTo(t, "abc", now.Add(-time.Second))
		second, dir := recordedUpTo(t, "x", now)

		camera := handingOverTo(second)
		if err := camera.protectRecording(t.Context(), first, c.backlog); err != nil {
			t.Fatal(err)
		}
		if c.hasFirstEnded {
			camera.settleHandover(first)
		}

		second.end(false)
		if _, err := os.Stat(filepath.Join(dir.Dir(), "000000.ts")); (err == nil) != c.wantKept {
			t.Errorf("%s: got %v for the second's segment, want it kept: %t", name, err, c.wantKept)
		}
	}
}
