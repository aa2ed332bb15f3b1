package memory

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestTLSSwitchWaitsUntilItsStepIsSafe(t *testing.T) {
	t.Parallel()
	runTLS(t, true, []tlsCase{
		{name: "a failover is in progress", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "n--",
			setup:     func(in *Input) { in.Seen.Members[2].Says.Flags = "master,failover_in_progress" },
			wantState: wire.TLSSwitching},
		{name: "a new owner applies the spec first", state: wire.TLSSwitching, loaded: "nnn", redis: "t--", sentinels: "---",
			setup: func(in *Input) { in.Past.Applied = 0 },
			want:  "apply(on)", wantState: wire.TLSSwitching},
		{name: "a certificate is lost midway", state: wire.TLSSwitching, loaded: "nn-", redis: "t--", sentinels: "---",
			setup:     func(in *Input) { in.Seen.Members[2].TLS.File = "" },
			wantState: wire.TLSSwitching},
		{name: "a certificate is renewed midway", state: wire.TLSSwitching, loaded: "nno", redis: "ttt", sentinels: "n--",
			want: "load(2)", wantState: wire.TLSSwitching},
		{name: "a Sentinel has no certificate", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nn-",
			setup:     func(in *Input) { in.Seen.Members[2].TLS.File = "" },
			wantState: wire.TLSSwitching},
		{name: "an earlier switch has closed connections", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			setup: func(in *Input) { in.Past.tls.closed, in.Past.Applied, in.Cluster.Generation = 1, 2, 2 },
			want:  "close(012)", wantState: wire.TLSSwitching},
	})
}

func TestTLSSwitchWaitsForAPendingRestart(t *testing.T) {
	t.Parallel()
	in := tlsCase{wantsTLS: true, state: wire.TLSOff, loaded: "---", redis: "---", sentinels: "---"}.input()
	in.Seen.Members[2].Redis.NeedsRestart = true

	if got := MakePlan(*in).Report.Status.TLS; got != wire.TLSOff {
		t.Errorf("got the state %q, want %q", got, wire.TLSOff)
	}
}

func TestTLSSwitchAllowsFailoversUntilItsCertificatesAreLoaded(t *testing.T) {
	t.Parallel()
	in := tlsCase{wantsTLS: true, state: wire.TLSSwitching, loaded: "nn-", redis: "---", sentinels: "---"}.input()

	if p := (planner{Input: *in}); p.planTLS() {
		t.Error("got a step that blocks failovers, want none before the first Redis can switch")
	}
}
