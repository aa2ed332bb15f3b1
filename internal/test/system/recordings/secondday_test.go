package recordings

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// stage is a user's program. It numbers the frames that it forwards, and checks the numbers of
// the stage before it. Its counts outlast a restart.
type stage struct {
	*fixture
	name, input string
	stop        func()

	forwarded atomic.Int64
	upstream  atomic.Int64 // the number that the latest frame came with
	captured  atomic.Int64 // its time, in nanoseconds
	// skipped counts the frames that the camera has skipped on demand before it learned of this stage.
	skipped int64
}

func (s *stage) start(keepLast int) {
	s.Helper()
	ctx, cancel := context.WithCancel(s.Context())
	giveUp := time.AfterFunc(testkit.PollTimeout, cancel)
	defer giveUp.Stop()

	c, err := s.client.Consume(ctx, client.Consume{Sources: []string{s.input}, Group: wire.GroupName(s.name), Forward: true, KeepLast: keepLast})
	check(s.T, err)
	if c.KeepLast() != keepLast {
		s.Errorf("%s: got keep_last %d, want %d", s.name, c.KeepLast(), keepLast)
	}

	taking, stopTaking := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		defer cancel()
		defer c.Close()
		for {
			taken, err := c.Take(taking, 1)
			if err == nil {
				err = s.process(ctx, taken[0])
			}
			if taking.Err() != nil {
				return
			} else if err != nil {
				s.Errorf("%s has died: %v", s.name, err)
				return
			}
		}
	})

	s.stop = func() {
		stopTaking()
		running.Wait()
	}
	s.Cleanup(s.stop)
}

func (s *stage) process(ctx context.Context, f *client.Frame) error {
	var meta struct {
		Number int64 `json:"number"`
	}
	json.Unmarshal(f.Meta, &meta) // a camera's frame has none
	if last := s.upstream.Swap(meta.Number); last > 0 && meta.Number != last+1 {
		s.Errorf("%s: got frame %d, want %d", s.name, meta.Number, last+1)
	}

	defer s.captured.Store(f.Time.UnixNano())
	meta.Number = s.forwarded.Add(1)
	return f.Forward(ctx, meta)
}

// awaitNewFrame returns the time of a frame that the stage has got, and that was captured after the call.
func (s *stage) awaitNewFrame() time.Time {
	s.Helper()
	now := time.Now()
	testkit.Until(s, s.name+" gets a new frame", func() error {
		if latest := time.Unix(0, s.captured.Load()); latest.Before(now) {
			return fmt.Errorf("its latest is of %v", latest)
		}
		return nil
	})
	return time.Unix(0, s.captured.Load())
}

// checkBooks compares the stage's own counts with those of the agent. before may be nil.
func (s *stage) checkBooks(before *stage) error {
	if before != nil && s.upstream.Load() != before.forwarded.Load() {
		return fmt.Errorf("got frames up to %d, want %d", s.upstream.Load(), before.forwarded.Load())
	}

	got, err := s.counts()
	if err != nil {
		return err
	}

	want := s.forwarded.Load()
	if got.Acknowledged != want || got.Forwarded != want || got.Dropped != s.skipped || got.Waiting+got.Pending+got.Failed+got.Lost > 0 {
		return fmt.Errorf("got %+v, want only %d forwarded and %d skipped frames", got, want, s.skipped)
	}
	return nil
}

// counts returns what the agent has counted for the stage's input.
func (s *stage) counts() (wire.GroupSource, error) {
	list, err := s.client.Groups(s.Context(), "")
	for _, g := range list.Groups {
		for _, got := range g.Sources {
			if string(g.Name) == s.name && string(got.Source) == s.input {
				return got, nil
			}
		}
	}
	return wire.GroupSource{}, fmt.Errorf("the stage is not listed: %v", err)
}

// A user changes a camera, a recording and two stages while they run.
func TestSecondDayChangesWhatRuns(t *testing.T) {
	t.Parallel()
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 250}, "admin:s3cret")
	right, wrong := filepath.Join(t.TempDir(), "right"), filepath.Join(t.TempDir(), "wrong")
	check(t, os.WriteFile(right, []byte("admin:s3cret\n"), 0o600))
	check(t, os.WriteFile(wrong, []byte("admin:s3cret-typo\n"), 0o600))

	fx := newFixture(t)
	fx.must("source unmap gate")
	fx.expectOutput(0, "camera add gate "+camera.URL()+" --wait 2m --login-file "+right, "raw pixels")
	unrecorded, _ := fx.framedb("recording list gate")
	fx.follow(unrecorded, "INSTANCE", "archive")
	fx.must("camera update gate --fps 5 --record-keep 7d --wait 2m")

	detector := &stage{fixture: fx, name: "detector", input: "gate"}
	tracker := &stage{fixture: fx, name: "tracker", input: "detector.gate"}
	classifier := &stage{fixture: fx, name: "classifier", input: "detector.gate"}

	// Each step ends when a new frame has passed all stages. That moment must be in the recording.
	var moments []time.Time
	step := func(name string, change func()) {
		began := time.Now()
		change()
		moments = append(moments, classifier.awaitNewFrame())
		t.Logf("%s: %v", name, time.Since(began).Round(100*time.Millisecond))

		// The next step may end the connection, whose last frame is not certain to be recorded.
		classifier.awaitNewFrame()
	}

	step("start the last stage first", func() {
		classifier.start(1000)
		detector.start(1000)
	})

	// The camera has learned of the detector by now, so none of the changes may drop a frame.
	atStart, err := detector.counts()
	check(t, err)
	detector.skipped = atStart.Dropped

	step("change the rate", func() { fx.must("camera update gate --fps 10 --wait 2m") })
	step("mistype and correct the password", func() {
		fx.expectOutput(5, "camera update gate --wait 2m --login-file "+wrong, "login refused")
		status, _ := fx.framedb("status --all")
		_, remedy, _ := strings.Cut(status, "login refused")
		fx.follow(remedy, "FILE", right)
	})
	step("restart a stage with other settings", func() {
		detector.stop()
		detector.start(2000)
	})
	step("insert a stage", func() {
		tracker.start(1000)
		classifier.stop()
		classifier = &stage{fixture: fx, name: "classifier", input: "tracker.gate"}
		classifier.start(1000)
	})
	step("make a stage permanent", func() {
		refusal, _ := fx.framedb("group update detector --keep-last 2000")
		fx.follow(refusal, "SOURCE", "gate")
	})

	if g, err := fx.client.Group(t.Context(), "detector"); err != nil || !g.Permanent || !g.Forward || g.KeepLast != 2000 {
		t.Errorf("got %+v, %v; want a permanent stage with its keep_last", g, err)
	}
	if in, err := fx.client.Ingestion(t.Context(), "gate"); err != nil || in.FPS != 10 || in.Pixels != wire.PixelsBGR24 {
		t.Errorf("got %+v, %v; want raw pixels at 10 fps", in, err)
	}

	camera.Stop()
	var before *stage
	for _, s := range []*stage{detector, tracker, classifier} {
		testkit.Until(t, "the books of "+s.name+" agree", func() error { return s.checkBooks(before) })
		before = s
	}

	fx.expectOutput(0, "camera remove gate", "its recording stays")
	for _, moment := range moments {
		fx.awaitRecorded(moment)
	}
	if log := fx.agent.Log.All(); strings.Contains(log, "s3cret") || strings.Contains(log, "/main") {
		t.Error("a secret is in the log")
	}
}
