package placement

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// The plant makes up its readings. This test takes them from the status that an agent really has.
func TestReportsMoveOnlyACameraThatItsNodeFails(t *testing.T) {
	const tooSlow = wire.CauseTooSlow + ", so old frames are dropped"
	streaming := func(frames, skipped int64) wire.CameraStatus {
		return wire.CameraStatus{State: wire.CameraStreaming, Frames: frames, Skipped: skipped}
	}

	for name, c := range map[string]struct {
		// The counts grow by these values in each second.
		camera wire.CameraStatus
		lane   wire.IngestLane

		trouble    string
		recordOnly bool
		restarts   bool // its counts begin at 0 again
		leaves     bool
	}{
		"stored":                      {camera: streaming(5, 0), lane: wire.IngestLane{Frames: 5}},
		"skipped":                     {camera: streaming(5, 5)},
		"only recorded":               {camera: streaming(5, 0), recordOnly: true},
		"not stored":                  {camera: streaming(5, 0), leaves: true},
		"not stored after a restart":  {camera: streaming(5, 0), restarts: true, leaves: true},
		"stored after a restart":      {camera: streaming(5, 0), lane: wire.IngestLane{Frames: 5}, restarts: true},
		"unreachable":                 {camera: wire.CameraStatus{State: wire.CameraDown, Cause: "unreachable"}, leaves: true},
		"decoded too late":            {camera: streaming(5, 0), trouble: tooSlow},
		"decoded late, and refused":   {camera: streaming(5, 0), trouble: tooSlow, lane: wire.IngestLane{Trouble: "full"}, leaves: true},
		"reconnecting to decode less": {camera: wire.CameraStatus{State: wire.CameraDown, Cause: wire.CauseTooSlow}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPlant(t, 3)
			p.do(state.PutIngestion{Source: "c1-0", Spec: wire.IngestionSpec{
				Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main"}, Record: &wire.IngestRecord{Instance: "archive", Only: c.recordOnly},
			}})

			camera, lane := streaming(1000, 0), wire.IngestLane{Source: "c1-0", Target: "tag:site", Frames: 1000}
			input := wire.IngestInput{Source: "c1-0", Camera: &camera}
			host := &Host{View: p.View, DiskFull: func() bool { return false }, Holds: &Holds{Node: "n1"}, Trials: NewTrials(nil)}
			host.Ingest = func() wire.IngestStatus {
				return wire.IngestStatus{Inputs: []wire.IngestInput{input}, Lanes: []wire.IngestLane{lane}}
			}

			read := func() reading {
				r, err := host.report(t.Context(), nil)
				if err != nil {
					t.Fatal(err)
				}
				return r.Cameras["c1-0"]
			}

			now := time.Unix(0, 0)
			w := newWatch("c1", read(), now)
			camera.State, camera.Cause, input.Trouble, lane.Trouble = c.camera.State, c.camera.Cause, c.trouble, c.lane.Trouble
			if c.restarts {
				camera.Frames, lane.Frames = 0, 0
			}

			for range 30 {
				camera.Frames += c.camera.Frames
				camera.Skipped += c.camera.Skipped
				lane.Frames += c.lane.Frames

				now = now.Add(time.Second)
				w.observe(read(), delivering, now)
			}

			if got := w.wantsOut(now); got != c.leaves {
				t.Errorf("got leaves %t with the cause %q, want %t", got, w.cause(), c.leaves)
			}
		})
	}
}

// hostNetwork reaches one Host under any name.
type hostNetwork struct{ *Host }

func (n hostNetwork) Call(ctx context.Context, _ wire.NodeName, text []byte) ([]byte, error) {
	return n.Handler(nil)(ctx, text)
}

func TestHostReportsAndStopsWhileItsDiskHangs(t *testing.T) {
	v := newPlant(t, 3).View()
	view := func() *state.View { return v }

	synctest.Test(t, func(t *testing.T) {
		thawed := make(chan struct{})
		var surveys atomic.Int64
		host := &Host{
			View: view, Holds: &Holds{Node: "n1", View: view}, Trials: NewTrials(nil), Disk: &Disk{Write: func() { <-thawed }},
			Ingest: func() wire.IngestStatus { return wire.IngestStatus{} },
			DiskFull: func() bool {
				surveys.Add(1)
				<-thawed
				return false
			},
		}

		running, end := context.WithCancel(t.Context())
		go host.Holds.Run(running, "c1-0", func(context.Context) { <-thawed })
		defer close(thawed)
		defer end()

		call := func(req request, timeout time.Duration) (report, error) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			return ask[report](ctx, hostNetwork{host}, "n1", req)
		}

		if r, err := call(request{}, hangsAfter); err == nil {
			t.Errorf("got %+v from a disk that may only be slow, want an error", r)
		}
		if r, err := call(request{}, roundInterval); err != nil || !r.DiskHangs || r.Cameras["c1-0"].Trouble != "the disk hangs" {
			t.Errorf("got %+v and %v, want a report of the disk", r, err)
		}

		if got := surveys.Load(); got != 1 {
			t.Errorf("got %d goroutines that wait for the disk, want 1", got)
		}

		stop := request{Stop: &stopOrder{"c1-0", v.Index()}}
		if _, err := call(stop, wire.CameraKilledWithin); err == nil {
			t.Error("got a confirmation while ffmpeg may still run, want an error")
		}
		if _, err := call(stop, stopTimeout-wire.CameraKilledWithin); err != nil {
			t.Errorf("got %v, want a confirmation", err)
		}
	})
}

func TestDiskIsProbedSeldomAndByOneWriteAtATime(t *testing.T) {
	for took, want := range map[time.Duration]int64{0: 6, time.Hour: 1} {
		synctest.Test(t, func(t *testing.T) {
			var writes atomic.Int64
			disk := &Disk{Write: func() {
				writes.Add(1)
				retry.Sleep(t.Context(), took)
			}}

			for second := range time.Duration(60) {
				if got, want := disk.hangs(), took > 0 && second*time.Second >= hangsAfter; got != want {
					t.Fatalf("at %d s: got hangs %t for a write of %v, want %t", second, got, took, want)
				}
				<-time.After(time.Second)
			}

			if got := writes.Load(); got != want {
				t.Errorf("got %d writes of %v in a minute, want %d", got, took, want)
			}
		})
	}
}

func TestDiskOfASingleNodeIsNotProbed(t *testing.T) {
	store := storetest.New()
	store.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1"}})
	host := &Host{
		View: store.View, Holds: &Holds{Node: "n1"}, Trials: NewTrials(nil), Disk: &Disk{Write: func() {}},
		Ingest: func() wire.IngestStatus { return wire.IngestStatus{} }, DiskFull: func() bool { return false },
	}

	if _, err := host.report(t.Context(), nil); err != nil || !host.Disk.began.IsZero() {
		t.Errorf("got %v and a write at %v, want neither", err, host.Disk.began)
	}
}

// The caller's actor or connection recovers from it. Elsewhere it would end the agent.
func TestHostPassesAPanicOfItsSurveyToTheCaller(t *testing.T) {
	v := newPlant(t, 3).View()
	host := &Host{View: func() *state.View { return v }, Ingest: func() wire.IngestStatus { panic("bug") }}

	defer func() {
		if got := recover(); got != "bug" {
			t.Errorf("got the panic %v, want that of the survey", got)
		}
	}()
	_, _ = host.report(t.Context(), nil)
}
