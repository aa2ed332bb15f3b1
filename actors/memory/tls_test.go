package memory

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisconf"
)

const oldCertificate, newCertificate = "/tls/old.pem", "/tls/new.pem"

// tlsCase describes three members. In each string, a character stands for the member at its position.
type tlsCase struct {
	name     string
	wantsTLS bool
	state    wire.TLSState
	// The certificate that each Redis has loaded, and that each Sentinel serves: o is the old one, n the new one.
	loaded, sentinels string
	// redis has a t for each Redis that serves TLS.
	redis string
	setup func(*Input)

	want      string
	wantState wire.TLSState
	reason    string // a part of it
}

func (c tlsCase) input() *Input {
	in := healthy(3)
	in.Cluster.TLS, in.Cluster.Status.TLS = c.wantsTLS, c.state
	in.Past.tls.stepAt = now

	files := map[byte]string{'o': oldCertificate, 'n': newCertificate}
	for i := range in.Seen.Members {
		m := &in.Seen.Members[i]
		m.TLS.File = newCertificate
		m.Info.Settings.Others = map[string]string{tlsPortName: "0", tlsFileName: files[c.loaded[i]]}
		if c.redis[i] == 't' {
			m.Info.Settings.Others[tlsPortName] = fmt.Sprint(m.Redis.Port)
		}
		if file := files[c.sentinels[i]]; file != "" {
			m.marker = redisconf.Marker(file)
		}
	}

	if c.setup != nil {
		c.setup(in)
	}
	return in
}

// summarizeTLS is like summarize, and knows the steps of a switch.
func summarizeTLS(actions []Action) string {
	ordinals := func(servers ...wire.Endpoint) (digits string) {
		for _, server := range servers {
			digits += fmt.Sprint(server.Port % 1000)
		}
		return digits
	}

	var words []string
	for _, action := range actions {
		switch a := action.(type) {
		case Apply:
			words = append(words, "apply("+onOff(a.Spec.TLS)+")")
		case LoadCertificate:
			words = append(words, "load("+ordinals(a.Redis)+")")
		case SwitchTLS:
			words = append(words, fmt.Sprintf("%s(%s,sentinels=%s)", onOff(a.On), ordinals(a.Redis...), ordinals(a.Sentinels...)))
		case RestartSentinel:
			words = append(words, "restart-sentinel("+ordinals(a.Sentinel)+")")
		case CloseConnections:
			words = append(words, "close("+ordinals(a.Redis...)+")")
		default:
			words = append(words, strings.Fields(summarize([]Action{a}))...)
		}
	}
	return strings.Join(words, " ")
}

func runTLS(t *testing.T, wantsTLS bool, cases []tlsCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			c.wantsTLS = wantsTLS
			plan := MakePlan(*c.input())

			if got := summarizeTLS(plan.Actions); got != c.want {
				t.Errorf("got the actions %q, want %q", got, c.want)
			}
			if got := plan.Report.Status; got.TLS != c.wantState || !strings.Contains(got.Reason, c.reason) {
				t.Errorf("got the state %q and the reason %q, want %q and %q", got.TLS, got.Reason, c.wantState, c.reason)
			}
		})
	}
}

func silenceLastSentinel(in *Input) { in.Seen.Members[2].markerErr = errUnobserved }

func outwaitLastSentinel(in *Input) {
	silenceLastSentinel(in)
	in.Past.tls.stepAt = now.Add(-tlsTimeout)
}

func noteClosedConnections(in *Input) { in.Past.tls.closed = in.Cluster.Generation }

func TestTLSSwitchBeginsOnlyInAHealthyCluster(t *testing.T) {
	t.Parallel()
	runTLS(t, true, []tlsCase{
		{name: "the state is stored first", state: wire.TLSOff, loaded: "---", redis: "---", sentinels: "---",
			wantState: wire.TLSSwitching, reason: "being switched on"},
		{name: "a member is down", state: wire.TLSOff, loaded: "---", redis: "---", sentinels: "---",
			setup: func(in *Input) { in.Seen.Members[2].stop() },
			want:  "apply(off)", wantState: wire.TLSOff},
		{name: "a member cannot use TLS", state: wire.TLSOff, loaded: "---", redis: "---", sentinels: "---",
			setup:     func(in *Input) { in.Seen.Members[1].TLS.Problem = "no certificate" },
			wantState: wire.TLSOff, reason: "cannot use TLS: no certificate"},
		{name: "a new cluster needs no switch", state: wire.TLSOff, loaded: "---", redis: "---", sentinels: "---",
			setup:     func(in *Input) { in.Cluster.Status.Phase, in.Seen = wire.PhaseCreating, Observation{At: now} },
			wantState: wire.TLSOn},
	})
}

func TestTLSIsSwitchedOnStepByStep(t *testing.T) {
	t.Parallel()
	runTLS(t, true, []tlsCase{
		{name: "certificates are loaded", state: wire.TLSSwitching, loaded: "n--", redis: "---", sentinels: "---",
			want: "load(1) load(2)", wantState: wire.TLSSwitching},
		{name: "the spec is applied", state: wire.TLSSwitching, loaded: "nnn", redis: "---", sentinels: "---",
			setup: func(in *Input) { in.Past.Applied = 0 },
			want:  "apply(on)", wantState: wire.TLSSwitching},
		{name: "a certificate is missing", state: wire.TLSSwitching, loaded: "nn-", redis: "---", sentinels: "---",
			setup:     func(in *Input) { in.Seen.Members[2].TLS.File = "" },
			wantState: wire.TLSSwitching},
		{name: "the master goes first", state: wire.TLSSwitching, loaded: "nnn", redis: "---", sentinels: "---",
			setup: func(in *Input) { promote(in, 1) },
			want:  "on(102,sentinels=012)", wantState: wire.TLSSwitching},
		{name: "a switch resumes", state: wire.TLSSwitching, loaded: "nnn", redis: "t--", sentinels: "---",
			want: "on(12,sentinels=012)", wantState: wire.TLSSwitching},
		{name: "no Redis switches unprepared", state: wire.TLSSwitching, loaded: "nn-", redis: "t--", sentinels: "---",
			want: "load(2)", wantState: wire.TLSSwitching},
		{name: "one Sentinel at a time", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "n--",
			want: "restart-sentinel(1)", wantState: wire.TLSSwitching},
		{name: "failovers stay off", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "n--",
			setup: func(in *Input) { in.Seen.Members[2].Says.Quorum = unreachableQuorum },
			want:  "restart-sentinel(1)", wantState: wire.TLSSwitching},
		{name: "a silent server is awaited", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "n--",
			setup:     silenceLastSentinel,
			wantState: wire.TLSSwitching},
		{name: "the wait has an end", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "n--",
			setup: outwaitLastSentinel,
			want:  "restart-sentinel(1)", wantState: wire.TLSSwitching},
		{name: "the last step needs all servers", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nn-",
			setup:     outwaitLastSentinel,
			wantState: wire.TLSSwitching},
		{name: "connections are closed", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			want: "close(012)", wantState: wire.TLSSwitching},
		{name: "the new state is stored", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			setup:     noteClosedConnections,
			wantState: wire.TLSOn},
	})
}

func TestTLSIsSwitchedOffStepByStep(t *testing.T) {
	t.Parallel()
	runTLS(t, false, []tlsCase{
		{name: "a member may be down", state: wire.TLSOn, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			setup:     func(in *Input) { in.Seen.Members[2].stop() },
			wantState: wire.TLSSwitching},
		{name: "Redis goes first", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			want: "off(012,sentinels=012)", wantState: wire.TLSSwitching, reason: "being switched off"},
		{name: "no certificate is needed", state: wire.TLSSwitching, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			setup: func(in *Input) { in.Seen.Members[2].TLS.File = "" },
			want:  "off(012,sentinels=012)", wantState: wire.TLSSwitching},
		{name: "one Sentinel at a time", state: wire.TLSSwitching, loaded: "nnn", redis: "---", sentinels: "-nn",
			want: "restart-sentinel(1)", wantState: wire.TLSSwitching},
		{name: "connections are closed", state: wire.TLSSwitching, loaded: "nnn", redis: "---", sentinels: "---",
			want: "close(012)", wantState: wire.TLSSwitching},
		{name: "the new state is stored", state: wire.TLSSwitching, loaded: "nnn", redis: "---", sentinels: "---",
			setup:     noteClosedConnections,
			wantState: wire.TLSOff},
	})
}

func TestTLSCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	runTLS(t, true, []tlsCase{
		{name: "Redis goes first", state: wire.TLSOn, loaded: "ooo", redis: "ttt", sentinels: "ooo",
			want: "load(0) load(1) load(2)", wantState: wire.TLSOn},
		{name: "one Sentinel at a time", state: wire.TLSOn, loaded: "nnn", redis: "ttt", sentinels: "noo",
			want: "restart-sentinel(1)", wantState: wire.TLSOn},
		{name: "a silent server is awaited", state: wire.TLSOn, loaded: "nnn", redis: "ttt", sentinels: "noo",
			setup:     silenceLastSentinel,
			wantState: wire.TLSOn},
		{name: "nothing is left", state: wire.TLSOn, loaded: "nnn", redis: "ttt", sentinels: "nnn",
			wantState: wire.TLSOn},
	})
}
