package recordings

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// ledger sends numbered frames to "gate", and checks that each is in the recording, or in a gap
// that a counter and a finding report.
type ledger struct {
	*fixture
	times   []time.Time // of each frame
	missing int         // at the latest check
}

// send sends n frames, 1 ms apart, so that a loss is too short to be a gap by its length.
func (l *ledger) send(n int, level ingest.Level) {
	l.Helper()
	for ; n > 0; n -= 250 {
		frames := make([]ingest.Frame, min(n, 250))
		for i := range frames {
			frames[i] = l.next(time.Millisecond)
		}
		l.ingest(frames, level)
	}
}

func (l *ledger) next(after time.Duration) ingest.Frame {
	at := time.Date(2026, 1, 31, 10, 0, 0, 0, time.UTC)
	if n := len(l.times); n > 0 {
		at = l.times[n-1].Add(after)
	}
	l.times = append(l.times, at)
	return ingest.Frame{Time: at, Sizes: []ingest.Size{{Name: "8x8", Data: fmt.Append(nil, len(l.times)-1)}}}
}

func (l *ledger) ingest(frames []ingest.Frame, level ingest.Level) {
	l.Helper()
	results, err := l.client.Ingest(l.Context(), "gate", frames, client.IngestOptions{Level: level})
	check(l.T, err)
	for _, r := range results {
		if r.Error != nil {
			l.Fatal(r.Error)
		}
	}
}

// check returns how many frames have gone missing since the previous check.
func (l *ledger) check(countedBefore int) int {
	l.Helper()
	sent := len(l.times)
	l.ingest([]ingest.Frame{l.next(10 * time.Second)}, durable) // its time closes the open segment
	var found wire.Recording
	var stored map[int]bool
	testkit.Until(l, "the last frame is recorded", func() (err error) {
		if found, err = l.client.Recording(l.Context(), "gate", wire.Period{From: l.times[0]}, true); err == nil {
			if stored = l.read(found); !stored[sent-1] {
				err = fmt.Errorf("%d of %d frames are", len(stored), sent)
			}
		}
		return err
	})
	missing := 0
	for n, at := range l.times[:sent] {
		if stored[n] {
			continue
		}
		missing++
		if !slices.ContainsFunc(found.Gaps, func(gap wire.Period) bool { return !at.Before(gap.From) && at.Before(gap.To) }) {
			l.Fatalf("frame %d of %v is neither recorded nor in one of the gaps %v", n, at, found.Gaps)
		}
	}
	missing, l.missing = missing-l.missing, missing
	if counted := l.metric("framedb_recording_lost_frames_total") - countedBefore; counted != missing {
		l.Errorf("%d frames are missing, and %d are counted", missing, counted)
	}
	if missing > 0 {
		l.expectOutput(0, "recording list gate", "gap")
		l.awaitFinding("has lost frames of the recording of gate")
	}
	return missing
}

// read returns the numbers of the recorded frames.
func (l *ledger) read(found wire.Recording) map[int]bool {
	store, err := l.client.Objects(l.Context(), "archive")
	check(l.T, err)
	numbers, reader := map[int]bool{}, recording.Reader{Store: func(wire.FrameDBID) *objects.Store { return store }}
	check(l.T, reader.Replay(l.Context(), found.Segments, wire.Period{}, video.Options{}, func(f ingest.Frame) error {
		n, err := strconv.Atoi(string(f.Sizes[0].Data))
		if err == nil && (numbers[n] || !f.Time.Equal(l.times[n])) {
			err = fmt.Errorf("frame %d comes twice, or has the wrong time %v", n, f.Time)
		}
		numbers[n] = true
		return err
	}))
	return numbers
}

// metric returns the value of a series of the agent.
func (fx *fixture) metric(series string) int {
	fx.Helper()
	local := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", fx.agent.Socket())
	}}}
	res, err := local.Get("http://localhost/metrics")
	check(fx.T, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	check(fx.T, err)
	_, rest, _ := strings.Cut(string(text), "\n"+series+" ")
	value, _, _ := strings.Cut(rest, "\n")
	n, err := strconv.Atoi(value)
	check(fx.T, err)
	return n
}

func (fx *fixture) awaitFinding(text string) {
	fx.Helper()
	testkit.Until(fx, "the finding "+text, func() error {
		if out, _ := fx.framedb("status"); !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			return errors.New(out)
		}
		return nil
	})
}

// blockRecorder makes every new recording fail, as a full disk does, until it is undone.
func (fx *fixture) blockRecorder() (undo func()) {
	dir := filepath.Join(fx.agent.Dir, "recorder")
	check(fx.T, errors.Join(os.RemoveAll(dir), os.WriteFile(dir, nil, 0o600)))
	return func() { check(fx.T, os.Remove(dir)) }
}

// awaitDrops waits until the recorder's group has dropped n frames.
func (l *ledger) awaitDrops(n int64) {
	l.Helper()
	testkit.Until(l, "the recorder's group has overflowed", func() error {
		list, err := l.client.Groups(l.Context(), "")
		for _, g := range list.Groups {
			if g.Name == recorded.Group("gate") && len(g.Sources) == 1 && g.Sources[0].Dropped >= n {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("the groups are %+v", list.Groups))
	})
}

var durable = ingest.Level{Promise: ingest.Durable}

func TestFramesAreRecordedOrReportedUnderFaults(t *testing.T) {
	t.Parallel()
	// A slow write would send the first frames to the spool, where they wait for the blocked recorder.
	l := &ledger{fixture: newFixtureWith(t, "FRAMEDB_INGEST_SPILL_AFTER=1m")}
	l.database.Settle()

	unblock := l.blockRecorder()
	l.must("ingestion set gate --record archive")
	l.awaitFinding("source gate is not recorded")
	l.send(1200, ingest.Level{})
	l.awaitDrops(200)
	unblock()
	lost := l.check(0)
	if lost < 200 {
		t.Errorf("%d frames are missing, although only 1000 of 1200 could wait", lost)
	}

	signalRedis := func(signal syscall.Signal) {
		for _, pid := range l.agent.RedisPIDs() {
			check(t, syscall.Kill(pid, signal))
		}
	}
	signalRedis(syscall.SIGSTOP)
	l.send(6000, durable)
	testkit.Until(t, "the recorder has given up its connection, and could not leave its group", testkit.Holds(func() bool {
		return l.agent.Log.Since("cannot update the group on disconnect")
	}))
	signalRedis(syscall.SIGCONT)
	if missing := l.check(lost); missing > 0 {
		t.Errorf("%d frames of the spool are missing", missing)
	}

	l.database.Kill()
	l.send(500, durable)
	l.agent.Kill()
	l.database.Restart()
	l.agent.StartReady()
	if missing := l.check(0); missing > 0 {
		t.Errorf("%d frames are missing after an outage of the instance and a kill", missing)
	}
}

func TestCameraIsRecordedAgainWhenTheDiskHasRoom(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 1500, Args: []string{"-g", "5"}}, "")
	consumer := fx.consume("gate", false)
	unblock := fx.blockRecorder()
	fx.must("ingestion set gate --fps 5 --record archive --camera " + camera.URL())
	unrecorded := fx.take(consumer, 1)[0]
	fx.awaitFinding("camera gate is not recorded")
	if fx.metric(`framedb_recording_lost_segments_total{reason="disk_full"}`) == 0 {
		t.Error("the loss is not counted")
	}

	unblock()
	testkit.Until(t, "the camera is recorded", testkit.Holds(func() bool {
		clocks, _ := filepath.Glob(filepath.Join(fx.agent.Dir, "recorder", "*", "zero@*"))
		return len(clocks) > 0
	}))
	fx.must("ingestion delete gate") // closes the segment
	testkit.Until(t, "the loss is a gap", func() error {
		found, err := fx.client.Recording(t.Context(), "gate", wire.Period{From: unrecorded.time}, false)
		if err == nil && (len(found.Gaps) == 0 || !found.Gaps[0].From.Equal(unrecorded.time)) {
			err = fmt.Errorf("found %+v", found)
		}
		return err
	})
	fx.awaitFinding("has lost segments of the recording of gate")
}

func TestCameraWithStrayTimestampsIsRecordedWhole(t *testing.T) {
	t.Parallel()
	fx := newFixture(t)
	camera := videotest.NewCamera(t, videotest.Spec{Frames: 1500}, "")
	consumer := fx.consume("gate", false)
	fx.must("ingestion set gate --record archive --camera " + camera.URL())
	first := fx.take(consumer, 1)[0]
	last := first
	for range 3 {
		camera.Stray.Store(1)
		for camera.Stray.Load() > 0 {
			fx.take(consumer, 1)
		}
		last = fx.take(consumer, 30)[29]
	}
	fx.must("ingestion delete gate") // closes the segment
	fx.awaitRecorded(last.time.Add(-time.Second))
	found, err := fx.client.Recording(t.Context(), "gate", wire.Period{}, false)
	if err != nil || len(found.Ranges) != 1 || found.Ranges[0].To.After(time.Now().Add(time.Minute)) {
		t.Fatalf("found %+v, %v", found, err)
	}
	numbers := fx.get(between(found.Ranges[0].From, found.Ranges[0].To))
	if n := len(numbers); numbers[0] > first.number || numbers[n-1] < last.number-25 || n != numbers[n-1]-numbers[0]+1 {
		t.Errorf("pictures %d to %d were live, and the MP4 shows %v", first.number, last.number, numbers)
	}
}
