package capture

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// pairFixture is a streamPair whose cameras note their latest failures.
type pairFixture struct {
	*streamPair
	sub, main *video.Camera

	mu       sync.Mutex
	failures map[*video.Camera]string // guarded by mu
}

func newPairFixture(t *testing.T, url, login string) *pairFixture {
	address, err := (&wire.IngestCamera{URL: url, Login: login}).Address()
	if err != nil {
		t.Fatal(err)
	}

	fx := &pairFixture{failures: map[*video.Camera]string{}}
	fx.sub, fx.main = fx.newCamera(address), fx.newCamera(address)
	fx.main.RecordOnly = true
	fx.streamPair = pairStreams(fx.sub, fx.main)
	return fx
}

func (fx *pairFixture) newCamera(address wire.CameraAddress) *video.Camera {
	camera := &video.Camera{Address: address, Deliver: func(video.Frame, string) {}}
	camera.Failed = func(reason *video.Failure) {
		fx.mu.Lock()
		defer fx.mu.Unlock()
		fx.failures[camera] = reason.Error()
	}
	return camera
}

func (fx *pairFixture) says(camera *video.Camera, text string) bool {
	fx.mu.Lock()
	defer fx.mu.Unlock()
	return strings.Contains(fx.failures[camera], text)
}

// runCameras runs cameras until the test ends.
func runCameras(t *testing.T, cameras ...*video.Camera) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for _, camera := range cameras {
		running.Go(func() { camera.Run(t.Context()) })
	}
}

func TestStreamPairTriesWrongLoginOnlyInDecoder(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "admin:right")
	fx := newPairFixture(t, server.URL(), "admin:wrong")

	// The copier has its turn first, and must not use it.
	asked, await := make(chan struct{}), fx.main.Await
	hasConnected := make(chan struct{})
	fx.main.Await = func(ctx context.Context) {
		close(asked)
		await(ctx)
		close(hasConnected)
	}
	runCameras(t, fx.main)
	<-asked
	runCameras(t, fx.sub)

	testkit.Until(t, "the decoder's login is refused", testkit.Holds(func() bool { return fx.says(fx.sub, wire.CauseLogin) }))
	select {
	case <-hasConnected:
		t.Error("got a connection of the copier, want none while the login is refused")
	default:
	}
	if !fx.copierWaits(time.Now().Add(time.Hour)) {
		t.Error("got a copier that will try the login, want it to wait for the decoder")
	}
}

func TestStreamPairStartsCopierOnceLoginIsAccepted(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := videotest.NewCamera(t, videotest.Spec{Frames: 25}, "admin:right")
	fx := newPairFixture(t, server.URL(), "admin:right")

	// The recording must not wait for a frame.
	server.Frozen.Store(true)
	runCameras(t, fx.sub, fx.main)
	testkit.Until(t, "both streams are admitted", testkit.Holds(func() bool {
		fx.streamPair.mu.Lock()
		defer fx.streamPair.mu.Unlock()
		return !fx.decoder.admittedAt.IsZero() && !fx.copier.admittedAt.IsZero()
	}))
}

func TestStreamPairRecordsWhileDecoderFailsForOtherReason(t *testing.T) {
	fx := newPairFixture(t, "rtsp://camera.invalid/sub", "admin:right")
	fx.sub.Failed(&video.Failure{Cause: wire.CauseNoPictures, Detail: "404 Not Found"})

	if fx.copierWaits(time.Now()) || fx.says(fx.sub, "one session") {
		t.Errorf("got a waiting copier or a wrong hint in %v, want neither", fx.failures)
	}
}

func TestStreamPairLetsCopierTryItsOwnLogin(t *testing.T) {
	decoder := &video.Camera{Address: wire.CameraAddress{Login: "viewer:wrong"}, Failed: func(*video.Failure) {}}
	pair := pairStreams(decoder, &video.Camera{Address: wire.CameraAddress{Login: "admin:right"}})

	decoder.Failed(&video.Failure{Cause: wire.CauseLogin})
	if pair.copierWaits(time.Now()) {
		t.Error("got a copier that waits for another login, want it to connect")
	}
}

func TestStreamPairExplainsRefusedSession(t *testing.T) {
	t.Parallel()
	server := videotest.NewCameraWith(t, videotest.Quirks{Sessions: videotest.RefusesSecond}, videotest.Spec{Frames: 25}, "")
	fx := newPairFixture(t, server.URL(), "")

	runCameras(t, fx.sub, fx.main)
	testkit.Until(t, "the refused stream says why", testkit.Holds(func() bool {
		return fx.says(fx.sub, "only one session") || fx.says(fx.main, "only one session")
	}))
}

func TestStreamPairPausesCopierThatEvictsDecoder(t *testing.T) {
	fx := newPairFixture(t, "rtsp://camera.invalid/sub", "")
	ended := func() *video.Failure { return &video.Failure{Cause: wire.CauseNoPictures} }

	// The camera drops the older session for each new one.
	for i, want := range []time.Duration{0, 0, 1, 2, 4, 8, 16, 16} {
		fx.sub.Admitted()
		fx.sub.Deliver(video.Frame{}, "")
		fx.main.Admitted()

		now := time.Now()
		fx.change(func() { fx.decoderFailedLocked(ended(), fx.copier.admittedAt) })
		if got := max(fx.pausedUntil.Sub(fx.copier.admittedAt), 0); got != want*time.Minute || fx.copierWaits(now) != (want > 0) {
			t.Fatalf("eviction %d: got a pause of %v, want %d minutes", i+1, got, want)
		}
	}

	fx.main.Failed(ended())
	if !fx.says(fx.main, "the camera allows only one session") {
		t.Errorf("got the failures %v, want the copier's to name the reason", fx.failures)
	}

	// A failure without the copier shows that it was not the reason.
	fx.sub.Failed(ended())
	if fx.evictions != 0 || fx.copierWaits(time.Now()) {
		t.Errorf("got %d evictions and a pause until %v, want neither", fx.evictions, fx.pausedUntil)
	}
}

func TestStreamPairCountsEvictionsIfEitherStreamHasVideo(t *testing.T) {
	for _, copierHasVideo := range []bool{true, false} {
		fx := newPairFixture(t, "rtsp://camera.invalid/sub", "")
		fx.main.Admitted()

		// The decoder never gets as far as a frame.
		for range maxEvictions {
			if copierHasVideo {
				fx.main.Deliver(video.Frame{}, "")
			}
			fx.sub.Admitted()
			fx.main.Failed(&video.Failure{Cause: wire.CauseNoPictures})
			fx.main.Admitted()
			fx.change(func() { fx.decoderFailedLocked(&video.Failure{Cause: wire.CauseNoPictures}, fx.copier.admittedAt) })
		}

		if got := fx.copierWaits(fx.copier.admittedAt); got != copierHasVideo {
			t.Errorf("the copier has video: %t: got a pause: %t, want the same", copierHasVideo, got)
		}
	}
}
