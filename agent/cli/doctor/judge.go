package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/lib/shell"
)

// maxSkew is the clock difference at which the check fails. NTP achieves milliseconds, but
// Date headers have whole seconds, so 2 s is the smallest difference that is detected
// reliably. Logs and scheduled backups use the agent's clock; leases and counts use the
// clock of Redis.
const maxSkew = 2 * time.Second

// diagnose turns facts into findings. It is a pure function.
func diagnose(f *facts) []Finding {
	r := &report{}
	if f.unreachableErr != nil {
		r.noAgent(f)
	} else {
		r.agents(f)
		r.reported(f)
		r.ports(f)
		r.clocks(f)
		if f.kube != nil {
			r.kubeLabels(f)
		}
		r.sockets(f)
		r.memory(f)
	}
	r.tls(f)
	r.ffmpeg(f)
	if f.kube != nil {
		r.rights(f)
		r.operator(f)
	}
	if f.unreachableErr == nil && f.findingsErr == nil {
		r.passed(f)
	}
	return r.findings
}

// tls checks the TLS files on disk, which the agent needs at its next start. The agent
// itself reports on the certificate that it has loaded.
func (r *report) tls(f *facts) {
	switch t := f.tls; {
	case t == nil:
	case t.err != nil:
		r.problem(CheckTLS, "replace the files; an agent reads them again within seconds", "%s", t.err)
	case r.clean(CheckTLS):
		r.ok(CheckTLS, "the agent's certificate is valid for %d days", int(t.remaining.Hours()/24))
	}
}

// ffmpeg says nothing of a machine without it, because only video needs it.
func (r *report) ffmpeg(f *facts) {
	const check Check = "ffmpeg"
	if errors.Is(f.ffmpeg, images.ErrOldFFmpeg) {
		r.add(check, Notice, f.ffmpeg.Error(), "install a newer one, such as conda-forge's, and put it in PATH or name it in the setting ffmpeg")
	} else if errors.Is(f.ffmpeg, images.ErrNoAccelerator) {
		r.problem(check, "correct or remove the setting ffmpeg_hwaccel", "%s", f.ffmpeg)
	}
}

type report struct{ findings []Finding }

func (r *report) add(c Check, v Verdict, summary, remedy string) {
	r.findings = append(r.findings, Finding{c, v, summary, remedy})
}

func (r *report) ok(c Check, format string, args ...any) {
	r.add(c, OK, fmt.Sprintf(format, args...), "")
}

func (r *report) problem(c Check, remedy, format string, args ...any) {
	r.add(c, Wrong, fmt.Sprintf(format, args...), remedy)
}

func (r *report) unknown(c Check, remedy, format string, args ...any) {
	r.add(c, Unseen, fmt.Sprintf(format, args...), remedy)
}

// clean reports whether a check has no findings yet.
func (r *report) clean(c Check) bool {
	return !slices.ContainsFunc(r.findings, func(f Finding) bool { return f.Check == c })
}

const inPod = "kubectl -n framedb exec ds/framedb-agent -- framedb doctor"

func (r *report) noAgent(f *facts) {
	if errors.Is(f.unreachableErr, wire.ErrUnauthorized) || errors.Is(f.unreachableErr, wire.ErrForbidden) {
		r.unknown(CheckAgent, "set FRAMEDB_TOKEN_FILE to a file with a token from framedb token create, or run this as root on a node with an agent", "%s", f.unreachableErr)
		return
	}
	if f.running || wire.AsError(f.unreachableErr).RetryAfter > 0 {
		r.problem(CheckAgent, "the agent runs and keeps trying; restart it if you change its configuration", "%s", f.unreachableErr)
		return
	}
	remedy := "check that the agent is started, and that --addr names it"
	if f.kube != nil {
		remedy = "look at its pod and its log (kubectl -n framedb logs -l app=framedb-agent), or give an agent's address with --addr"
	}
	r.problem(CheckAgent, remedy, "%s", f.unreachableErr)
	if f.programs != nil {
		r.problem(CheckAgent, "install it, or name it in the configuration", "an agent would not start here: %s", f.programs)
	}
}

func (r *report) agents(f *facts) {
	s := &f.status
	if m, seen := f.members[s.Node]; seen && m.api == nil && m.ready != "" {
		r.problem(CheckAgent, "see the raft check and that agent's log", "%s answers, but is not ready: %s", s.Node, m.ready)
	} else {
		r.ok(CheckAgent, "%s answers, version %s, driver %s", s.Node, s.Version, s.Driver)
	}
}

func (r *report) ports(f *facts) {
	for _, name := range slices.Sorted(maps.Keys(f.members)) {
		m := f.members[name]
		for _, port := range []struct {
			name string
			err  error
		}{{"REST API", m.api}, {"gossip (TCP)", m.gossip}, {"Raft", m.raft}} {
			if port.err != nil {
				r.port(f, name, port.name, port.err)
			}
		}
	}
	switch {
	case !r.clean(CheckPorts):
	case f.isLocal:
		r.ok(CheckPorts, "REST API, gossip (TCP) and Raft of %s can be reached from %s", findings.Count(len(f.members), "agent"), f.status.Node)
	default:
		r.unknown(CheckPorts, "run framedb doctor on a node with an agent", "the REST API of %s can be reached; gossip and Raft are for agents only", findings.Count(len(f.members), "agent"))
	}
}

// port reports a failed connection. It is a problem only if the check runs on a node,
// because a port may be closed to other machines on purpose.
func (r *report) port(f *facts, name wire.NodeName, portName string, err error) {
	switch {
	case errors.Is(err, findings.ErrNeedsTLS):
		r.unknown(CheckPorts, "give --config with the agent's file, or set FRAMEDB_CACERT", "%s of %s requires TLS", portName, name)
	case f.isLocal:
		r.problem(CheckPorts, findings.ConnectionRemedy(err), "%s of %s cannot be reached from %s: %s", portName, name, f.status.Node, err)
	default:
		r.unknown(CheckPorts, "run framedb doctor on a node with an agent", "%s of %s cannot be reached from here: %s", portName, name, err)
	}
}

// clocks reports the largest clock difference that the responses prove.
func (r *report) clocks(f *facts) {
	var first, last wire.NodeName // the slowest and the fastest clock
	for _, name := range slices.Sorted(maps.Keys(f.members)) {
		m := f.members[name]
		if m.api != nil {
			continue
		}
		if first == "" || m.clock.upper < f.members[first].clock.upper {
			first = name
		}
		if last == "" || m.clock.lower > f.members[last].clock.lower {
			last = name
		}
	}
	if first == "" {
		r.unknown(CheckClocks, "see the ports check", "no agent reported its time")
		return
	}
	skew := f.members[last].clock.lower - f.members[first].clock.upper
	if skew >= maxSkew {
		r.problem(CheckClocks, "synchronize both clocks with NTP", "the clock of %s is %s or more ahead of that of %s", last, skew.Round(100*time.Millisecond), first)
		return
	}
	r.ok(CheckClocks, "the agents' clocks agree within a few seconds")
}

// kubeLabels compares the labels of nodes with the agents on them.
func (r *report) kubeLabels(f *facts) {
	k := f.kube
	if k.err != nil || k.nodesErr != nil {
		r.unknown(CheckLabels, "run it in an agent's pod: "+inPod, "the labels of nodes cannot be read: %s", cmp.Or(k.err, k.nodesErr))
		return
	}
	alive, known, stored := map[wire.NodeName]bool{}, map[wire.NodeName]bool{}, map[wire.NodeName]wire.NodeTag{}
	for _, m := range f.status.Members {
		alive[m.Name], known[m.Name] = m.Alive, true // the members check reports dead agents
	}
	for _, n := range f.nodes {
		stored[n.Name] = n.Label
	}
	labelled := 0
	for _, n := range k.nodes {
		tag := n.Tag()
		if tag != "" {
			labelled++
		}
		switch now, registered := stored[n.Name]; {
		case tag != "" && !known[n.Name]:
			r.problem(CheckLabels, "kubectl -n framedb get pods -l app=framedb-agent -o wide, and look at its pod", "node %s has the label framedb=%s, but no agent", n.Name, tag)
		case alive[n.Name] && registered && f.nodesErr == nil && now != tag:
			r.problem(CheckLabels, "wait a few seconds, then see the rbac check and the agent's log", "the agent of node %s uses the tag %q, but the node's label is %q", n.Name, now, tag)
		}
	}
	if labelled == 0 {
		r.problem(CheckLabels, "kubectl label node NODE framedb=TAG", "no node has the label framedb, so nothing can be placed")
	}
}

func (r *report) sockets(f *facts) {
	d := f.sockets
	switch {
	case d == nil:
		r.unknown(CheckSockets, "run framedb doctor on that node", "the sockets are on node %s", f.status.Node)
		return
	case d.err != nil:
		r.problem(CheckSockets, "create it, or set socket_dir", "the socket directory cannot be read: %s", d.err)
		return
	case f.kube != nil && d.mode&(os.ModePerm|os.ModeSticky) != os.ModePerm|os.ModeSticky:
		r.problem(CheckSockets, shell.Join("chmod", "1777", d.path), "Redis cannot create its sockets in %s: its mode is %s", d.path, d.mode)
	}
	for _, tag := range slices.Sorted(maps.Keys(d.dead)) {
		r.problem(CheckSockets, "wait for the failover; then see the framedbs check", "%s/%s.sock has no listener: %s", d.path, tag, d.dead[tag])
	}
	if r.clean(CheckSockets) {
		r.ok(CheckSockets, "%s is in order, with %s", d.path, findings.Count(d.tags, "tag"))
	}
}

func (r *report) rights(f *facts) {
	k := f.kube
	if k.err != nil {
		r.unknown(CheckRights, "run it in an agent's pod: "+inPod, "the API server is unreachable from here: %s", k.err)
		return
	}
	for _, right := range k.refused {
		r.problem(CheckRights, "apply the Role of deploy/kustomize/base (framedb deploy render)", "the agent %s", right)
	}
	if r.clean(CheckRights) {
		r.ok(CheckRights, "the agent has the required permissions for %s of resource", findings.Count(len(kubernetes.Rights()), "kind"))
	}
}

func (r *report) operator(f *facts) {
	k := f.kube
	needs := slices.ContainsFunc(f.status.Storage, func(p wire.PersistentInstance) bool {
		return p.External == nil && !p.InAgentPod() && !p.Layout().HasCopies
	})
	switch {
	case k.err != nil: // reported by rights
	case k.operatorErr != nil:
		r.unknown(CheckOperator, "run framedb doctor again", "%s", k.operatorErr)
	case k.operatorMissing == "":
		r.ok(CheckOperator, "TiDB Operator v2 is installed")
	case needs:
		r.problem(CheckOperator, "install TiDB Operator v2", "persistent instances need TiDB Operator: %s", k.operatorMissing)
	default:
		r.ok(CheckOperator, "TiDB Operator is not installed; only persistent instances need it")
	}
}

// reported copies the agent's findings.
func (r *report) reported(f *facts) {
	if f.findingsErr != nil {
		r.problem(CheckAgent, "run framedb doctor again, then read the agent's log", "the agent did not list its findings: %s", f.findingsErr)
	}
	for _, found := range f.findings {
		verdict := Wrong
		if found.Notice {
			verdict = Notice
		}
		r.add(Check(cmp.Or(found.Check, findings.FrameDBs)), verdict, found.What, findings.Advice(&found))
	}
}

// passed adds a line for each of the agent's main checks that found nothing.
func (r *report) passed(f *facts) {
	s := &f.status
	for _, c := range []struct {
		check   Check
		summary string
	}{
		{CheckMembers, findings.Count(len(s.Members), "agent") + ", all alive and ready"},
		{CheckRaft, string(s.Leader) + " leads"},
		{CheckVersions, "all agents have " + s.Version},
		{CheckLabels, "every tag that is needed is carried by a live node"},
		{CheckGroups, "no consumer group is stuck, abandoned or skipping frames"},
		{CheckFailover, "change a master with framedb cluster failover NAME; SENTINEL FAILOVER can lose writes and gets NOPERM"},
		{CheckFrameDBs, findings.Count(len(s.Clusters), "cluster") + " and " + findings.CountInstances(s.Storage) + ", nothing is degraded"},
	} {
		if r.clean(c.check) {
			r.ok(c.check, "%s", c.summary)
		}
	}
}
