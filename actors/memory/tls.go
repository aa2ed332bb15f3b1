package memory

import (
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisconf"
)

// The code in this file plans the switch between plaintext and TLS, and the renewal of
// certificates. Servers keep their ports, because Sentinel knows only one for each member.
// Each step follows from the observation, so any owner can continue a switch:
//
//  1. Store wire.TLSSwitching, so that clients accept both protocols.
//  2. Apply the spec, so that servers start with the new protocol, and load the certificate.
//  3. Stop the Sentinels from starting failovers, and switch each Redis, the master first.
//  4. Restart the Sentinels, one at a time.
//  5. Close the connections that still use the former protocol, and store the new state.
//
// A renewal consists of steps 2 and 4. If the owner stops between steps 3 and 4, no failover is
// possible until an owner has finished the switch.

// tlsTimeout is how long a step waits for a server that does not answer. The switch then
// goes on without it, because no failover is possible in the middle.
const tlsTimeout = 30 * time.Second

// The parameters that show a Redis' protocol and certificate.
const (
	tlsPortName = "tls-port"
	tlsFileName = "tls-cert-file"
)

// tlsProgress records this agent's progress. Losing it only repeats steps.
type tlsProgress struct {
	// stepAt is when a step last succeeded, or when the owner began to wait.
	stepAt time.Time
	// closed is the generation for which the former connections were closed.
	closed uint64
}

func (m *Member) redisHasTLS() bool {
	port := m.Info.Settings.Others[tlsPortName] // empty if Redis is built without TLS
	return port != "" && port != "0"
}

func (m *Member) hasLoaded() bool { return m.Info.Settings.Others[tlsFileName] == m.TLS.File }

func (m *Member) sentinelAnswers() bool { return m.Sentinel.Running && m.markerErr == nil }

// wantedTLS returns the state that the spec asks for.
func (p *planner) wantedTLS() wire.TLSState {
	if p.Cluster.TLS {
		return wire.TLSOn
	}
	return wire.TLSOff
}

// tlsDeferred reports whether the spec asks for a switch that has not begun. Servers must
// still start with the present protocol.
func (p *planner) tlsDeferred() bool {
	state := p.Cluster.Status.TLS
	return state != wire.TLSSwitching && state != p.wantedTLS()
}

// planTLS plans the next step of a switch or a renewal. It reports whether failovers,
// restarts and changes to the Sentinels must wait.
func (p *planner) planTLS() (exclusive bool) {
	switch {
	case p.tlsDeferred():
		return p.beginSwitch()
	case p.Cluster.Status.TLS == wire.TLSOff:
		return false
	}
	loaded := p.loadCertificates()
	redis, sentinels := p.unswitched()
	if len(redis)+len(sentinels) == 0 {
		p.renewSentinel()
		p.endSwitch()
		return false
	}
	begun := p.anyMember(func(m *Member) bool { return m.Answers() && m.redisHasTLS() == p.Cluster.TLS })
	applied := p.Past.Applied == p.Cluster.Generation
	if !begun && !(loaded && applied) {
		return false
	}
	switch {
	case p.apply() && !applied, p.awaitsServer():
	case len(redis) > 0:
		p.switchRedis(redis, sentinels)
	case loaded:
		p.do(RestartSentinel{Member: sentinels[0].ID, Sentinel: sentinels[0].sentinel()})
	}
	return true
}

// beginSwitch changes the state and reports whether it did. The state must be stored before
// anything else happens. Switching off has no conditions, because it may be a repair.
func (p *planner) beginSwitch() bool {
	creating := p.Cluster.Status.Phase == wire.PhaseCreating
	switch {
	case creating && !p.Seen.Exists:
		p.Cluster.Status.TLS = p.wantedTLS()
	case creating || !p.Cluster.TLS || p.mayEnableTLS():
		p.Cluster.Status.TLS = wire.TLSSwitching
	default:
		return false
	}
	return true
}

// mayEnableTLS reports whether the cluster can afford a moment without failovers. A member
// that needs a restart may have the probes of an older version, which cannot use TLS.
func (p *planner) mayEnableTLS() bool {
	return p.healthyExcept(nil) && !p.anyMember(func(m *Member) bool { return m.Redis.NeedsRestart || m.TLS.Problem != "" })
}

func (p *planner) anyMember(match func(*Member) bool) bool {
	return slices.ContainsFunc(p.Seen.Members, func(m Member) bool { return match(&m) })
}

// loadCertificates gives each Redis its current certificate. It reports whether all have it.
func (p *planner) loadCertificates() (loaded bool) {
	loaded = true
	for i := range p.Seen.Members {
		switch m := &p.Seen.Members[i]; {
		case !m.Answers(), !p.Cluster.TLS && !m.redisHasTLS():
		case m.TLS.File == "":
			loaded = loaded && !p.Cluster.TLS
		case !m.hasLoaded():
			p.do(LoadCertificate{Member: m.ID, Redis: m.redis(), File: m.TLS.File})
			loaded = false
		}
	}
	return loaded
}

// unswitched returns the members whose Redis, and those whose Sentinel, has the wrong protocol.
func (p *planner) unswitched() (redis, sentinels []*Member) {
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m.Answers() && m.redisHasTLS() != p.Cluster.TLS {
			redis = append(redis, m)
		}
		if m.sentinelAnswers() && (m.marker != "") != p.Cluster.TLS {
			sentinels = append(sentinels, m)
		}
	}
	return redis, sentinels
}

// switchRedis plans step 3. The master goes first, so that no Sentinel of the new protocol
// can reach a replica but not the master.
func (p *planner) switchRedis(redis, sentinels []*Member) {
	a := SwitchTLS{On: p.Cluster.TLS}
	for _, m := range sentinels {
		a.Sentinels = append(a.Sentinels, m.sentinel())
	}
	for _, m := range redis {
		switch {
		case m.TLS.File != "" && !m.hasLoaded(), a.On && m.TLS.File == "":
			return
		case m.reportsMaster():
			a.Redis = slices.Insert(a.Redis, 0, m.redis())
		default:
			a.Redis = append(a.Redis, m.redis())
		}
	}
	p.do(a)
}

func (p *planner) allRespond() bool {
	return p.allRunning(p.Cluster.Replicas) && !p.anyMember(func(m *Member) bool { return !m.Answers() || !m.sentinelAnswers() })
}

// awaitsServer reports whether the next step waits for a server that may be back soon, or
// for the end of a failover.
func (p *planner) awaitsServer() bool {
	return (!p.allRespond() || p.Seen.failingOver()) && p.Now.Sub(p.Past.tls.stepAt) < tlsTimeout
}

// renewSentinel restarts one Sentinel whose Redis has a newer certificate.
func (p *planner) renewSentinel() {
	if !p.Cluster.TLS || p.awaitsServer() {
		return
	}
	for i := range p.Seen.Members {
		m := &p.Seen.Members[i]
		if m.Answers() && m.sentinelAnswers() && m.TLS.File != "" && m.hasLoaded() && m.marker != redisconf.Marker(m.TLS.File) {
			p.do(RestartSentinel{Member: m.ID, Sentinel: m.sentinel()})
			return
		}
	}
}

// endSwitch plans step 5. It waits for every server, because an unreachable one may still
// have the former protocol.
func (p *planner) endSwitch() {
	switch {
	case p.Cluster.Status.TLS != wire.TLSSwitching || !p.allRespond():
	case p.Past.tls.closed == p.Cluster.Generation:
		p.Cluster.Status.TLS = p.wantedTLS()
	default:
		p.do(CloseConnections{Redis: endpoints(p.Seen.Members), Generation: p.Cluster.Generation})
	}
}

// tlsProblems returns what keeps the cluster from the TLS state of its spec.
func (p *planner) tlsProblems() []string {
	var all []string
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; p.Cluster.TLS && m.TLS.Problem != "" {
			all = append(all, fmt.Sprintf("member %s cannot use TLS: %s", m.ID, m.TLS.Problem))
		}
	}
	switch {
	case p.tlsDeferred():
		all = append(all, "TLS is switched on once all members are healthy")
	case p.Cluster.Status.TLS == wire.TLSSwitching:
		all = append(all, "TLS is being switched "+onOff(p.Cluster.TLS))
	}
	return all
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}
