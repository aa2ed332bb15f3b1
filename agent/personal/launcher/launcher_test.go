package launcher

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestBuildsAreOrdered(t *testing.T) {
	// The times run against the order, so they cannot be what decides.
	ascending := []build{
		{Level: 7, Version: "v9.0.0"},
		{Level: 8, Version: "v1.9.0-dev20260101000000"},
		{Level: 8, Version: "v1.9.0-dev20260102000000"},
		{Level: 8, Version: "v1.9.0-rc2"},
		{Level: 8, Version: "v1.9.0-rc10"},
		{Level: 8, Version: "v1.9.0"},
		{Level: 8, Version: "v1.10.0"},
		{Level: 9, Version: "dev"},
	}

	for i, a := range ascending {
		for j, b := range ascending {
			a.Modified, b.Modified = int64(-i), int64(-j)
			if got, want := a.isNewerThan(b), i > j; got != want {
				t.Errorf("%v is newer than %v: got %t, want %t", a, b, got, want)
			}
		}
	}

	if again := (build{Version: "v1.0.0", Modified: 2}); again.isNewerThan(build{Version: "v1.0.0", Modified: 1}) {
		t.Error("a second installation of one release counts as newer")
	}
	if own := (build{Version: "dev", Modified: 2}); !own.isNewerThan(build{Version: "v1.0.0", Modified: 1}) {
		t.Error("a later build without a version does not count as newer")
	}
}

func FuzzVersionsHaveOneOrder(f *testing.F) {
	f.Add("v1.0.0", "v1.0.0-rc1")
	f.Add("v1.0.0-dev99999999999999999999999", "dev")

	f.Fuzz(func(t *testing.T, first, second string) {
		a, b := build{Version: first, Modified: 1}, build{Version: second, Modified: 2}
		if a.isNewerThan(a) || (a.isNewerThan(b) && b.isNewerThan(a)) {
			t.Errorf("%q and %q would replace each other forever", first, second)
		}
	})
}

// idleFixture runs Idleness.Wait in a bubble.
type idleFixture struct {
	*Idleness
	t                   *testing.T
	hasWork, isOutdated atomic.Bool
	reason              atomic.Value
}

func runIdle(t *testing.T, f func(*idleFixture)) {
	synctest.Test(t, func(t *testing.T) {
		fx := &idleFixture{t: t}
		fx.Idleness = &Idleness{HasWork: fx.hasWork.Load, IsOutdated: fx.isOutdated.Load}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { fx.reason.Store(fx.Wait(ctx)) }()
		f(fx)
	})
}

// after advances the bubble's clock. An empty want means that the agent stays.
func (fx *idleFixture) after(d time.Duration, want string) {
	fx.t.Helper()
	<-time.After(d)
	synctest.Wait()

	got, _ := fx.reason.Load().(string)
	if !strings.Contains(got, want) || (want == "" && got != "") {
		fx.t.Fatalf("got the reason %q to exit, want %q", got, want)
	}
}

func TestIdlenessCountsFromLastUse(t *testing.T) {
	runIdle(t, func(fx *idleFixture) {
		closed := fx.Connected()
		fx.after(time.Hour, "")

		closed()
		fx.hasWork.Store(true)
		fx.after(time.Hour, "")

		fx.hasWork.Store(false)
		fx.after(14*time.Minute, "")

		fx.Connected()() // between two checks
		fx.after(14*time.Minute, "")
		fx.after(2*time.Minute, "no client")
	})
}

func TestIdlenessGivesWayOnlyWithoutUse(t *testing.T) {
	runIdle(t, func(fx *idleFixture) {
		closed := fx.Connected()
		fx.isOutdated.Store(true)
		fx.after(time.Minute, "")

		closed()
		fx.after(time.Second, "replaced")
	})
}
