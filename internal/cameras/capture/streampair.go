package capture

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// A camera has only one session if the decoder's ends within evictionTime of the copier's
	// start, maxEvictions times in a row.
	evictionTime = 10 * time.Second
	maxEvictions = 3
	// The copier then pauses. That doubles with each further eviction.
	firstCopierPause, maxCopierPause = time.Minute, 16 * time.Minute
	// copierPoll is the pause between two checks of a waiting copier.
	copierPoll = 50 * time.Millisecond

	oneSessionRemedy = `give --record-url "" to record the decoded stream`
)

// streamPair keeps two connections to one camera from harming each other: the decoder, and the
// copier of the record URL. Only the copier ever waits.
type streamPair struct {
	sharesLogin bool

	mu              sync.Mutex
	decoder, copier streamState // guarded by mu
	isLoginInDoubt  bool        // guarded by mu: the decoder has not tried it yet, or was refused
	copierHadVideo  bool        // guarded by mu: in a connection that has failed since the decoder's latest failure
	evictions       int         // guarded by mu: of the decoder, in a row
	pausedUntil     time.Time   // guarded by mu: for the copier
}

// streamState is how far the current connection of a stream has got.
type streamState struct {
	admittedAt time.Time // zero until the camera has accepted the URL and the login
	hasVideo   bool
}

// pairStreams wraps the functions of two cameras that have the same server.
func pairStreams(decoder, copier *video.Camera) *streamPair {
	p := &streamPair{sharesLogin: decoder.Address.Login != "" && decoder.Address.Login == copier.Address.Login, isLoginInDoubt: true}
	p.follow(decoder, &p.decoder, p.decoderFailedLocked)
	p.follow(copier, &p.copier, p.copierFailedLocked)

	copier.Await = func(ctx context.Context) {
		for p.copierWaits(time.Now()) && retry.Sleep(ctx, copierPoll) {
		}
	}
	return p
}

// follow keeps the state of a stream. failedLocked may add to the failure before it is reported.
func (p *streamPair) follow(camera *video.Camera, state *streamState, failedLocked func(*video.Failure, time.Time)) {
	deliver, report := camera.Deliver, camera.Failed

	camera.Admitted = func() {
		p.change(func() { *state = streamState{admittedAt: time.Now()} })
	}
	camera.Deliver = func(f video.Frame, size string) {
		p.change(func() { state.hasVideo = true })
		deliver(f, size)
	}
	camera.Failed = func(reason *video.Failure) {
		p.change(func() {
			failedLocked(reason, time.Now())
			*state = streamState{}
		})
		report(reason)
	}
}

func (p *streamPair) change(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	f()
	if p.decoder != (streamState{}) {
		p.isLoginInDoubt = false
	}
}

func (p *streamPair) decoderFailedLocked(reason *video.Failure, now time.Time) {
	p.isLoginInDoubt = reason.Cause == wire.CauseLogin
	explainRefusal(reason, p.decoder, p.copier)

	// Each stream may be evicted before it has video. If neither gets any, the camera has another fault.
	if !p.decoder.hasVideo && !p.copierHadVideo {
		return
	}
	p.copierHadVideo = false

	isEvicted := reason.Cause == wire.CauseNoPictures && now.Sub(p.copier.admittedAt) < evictionTime
	if !isEvicted {
		p.evictions, p.pausedUntil = 0, time.Time{}
		return
	}

	p.evictions++
	if p.evictions >= maxEvictions {
		doublings := min(p.evictions-maxEvictions, 16)
		p.pausedUntil = now.Add(min(firstCopierPause<<doublings, maxCopierPause))
	}
}

func (p *streamPair) copierFailedLocked(reason *video.Failure, now time.Time) {
	p.copierHadVideo = p.copier.hasVideo
	if now.Before(p.pausedUntil) {
		reason.Cause, reason.Detail = wire.CauseUnsupported, "the camera allows only one session, which the frames keep: "+oneSessionRemedy
		return
	}
	explainRefusal(reason, p.copier, p.decoder)
}

// explainRefusal names the likely reason if the camera knows a stream, but plays only the other one.
func explainRefusal(reason *video.Failure, failed, other streamState) {
	isRefused := reason.Cause == wire.CauseNoPictures && !failed.admittedAt.IsZero() && !failed.hasVideo
	if isRefused && other != (streamState{}) {
		reason.Detail += "; if the camera allows only one session, " + oneSessionRemedy
	}
}

// copierWaits reports whether the copier must not connect now. Cameras lock an account after a few
// wrong logins, so only the decoder tries one that both have.
func (p *streamPair) copierWaits(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	return (p.sharesLogin && p.isLoginInDoubt) || now.Before(p.pausedUntil)
}
