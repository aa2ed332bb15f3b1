package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/findings"
)

// healthyFacts returns the facts of three healthy agents.
func healthyFacts() *facts {
	second := offset{-500 * time.Millisecond, 500 * time.Millisecond}
	f := &facts{isLocal: true, sockets: &socketDir{path: "/s", mode: os.ModeDir | os.ModeSticky | 0o777, tags: 1}, members: map[wire.NodeName]member{}}
	f.status = wire.Status{Node: "n1", Version: "v1", Driver: "kubernetes", Leader: "n1",
		Clusters: []wire.Cluster{{Name: "alpha", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", MaxMemory: 1 << 30}}}}
	f.memory = &memoryFacts{overcommit: 1, total: 8 << 30}
	f.kube = &kubeFacts{}
	f.tls = &tlsFacts{remaining: 60 * 24 * time.Hour}
	for _, name := range []wire.NodeName{"n1", "n2", "n3"} {
		f.status.Members = append(f.status.Members, wire.Member{Name: name, Alive: true, Version: "v1", Tags: []wire.NodeTag{"node-1"}})
		f.raft.Servers = append(f.raft.Servers, wire.RaftServer{Name: name, Voter: true, Alive: true})
		f.nodes = append(f.nodes, wire.Node{Name: name, Label: "node-1"})
		f.kube.nodes = append(f.kube.nodes, kubernetes.Node{Name: name, Labels: map[string]string{"framedb": "node-1"}})
		f.members[name] = member{clock: second}
	}
	return f
}

func (f *facts) set(name wire.NodeName, change func(*member)) {
	m := f.members[name]
	change(&m)
	f.members[name] = m
}

func (f *facts) markDead(names ...wire.NodeName) {
	for i := range f.status.Members {
		if m := &f.status.Members[i]; slices.Contains(names, m.Name) {
			m.Alive, f.raft.Servers[i].Alive = false, false
			f.status.Degraded = append(f.status.Degraded, m.Gone())
			delete(f.members, m.Name)
		}
	}
}

// enableForking makes the cluster one that forks.
func (f *facts) enableForking(overcommit int, maxMemory int64) {
	f.memory.overcommit = overcommit
	f.status.Clusters[0].Backup, f.status.Clusters[0].MaxMemory = true, maxMemory
}

func TestDiagnosePassesHealthyDeployment(t *testing.T) {
	checks := map[Check]bool{}
	for _, finding := range diagnose(healthyFacts()) {
		checks[finding.Check] = true
		if finding.Verdict != OK || finding.Remedy != "" {
			t.Errorf("%+v", finding)
		}
	}
	for _, c := range []Check{CheckAgent, CheckMembers, CheckRaft, CheckPorts, CheckVersions, CheckClocks, CheckLabels, CheckSockets, CheckMemory, CheckGroups, CheckTLS, CheckRights, CheckOperator, CheckFrameDBs} {
		if !checks[c] {
			t.Errorf("nothing is said of %s", c)
		}
	}
}

// Each fault is reported once, with a remedy, and causes no other finding.
func TestDiagnose(t *testing.T) {
	refused := errors.New("connection refused")
	for _, c := range []struct {
		name    string
		fault   func(*facts)
		check   Check
		verdict Verdict
		message string
	}{
		{"an agent is gone", func(f *facts) { f.markDead("n3") }, CheckMembers, Wrong, "agent n3 does not answer"},
		{"this agent starts", func(f *facts) { f.set("n1", func(m *member) { m.ready = "its log" }) }, CheckAgent, Wrong, "n1 answers, but is not ready"},
		{"no leader", func(f *facts) { f.status.Leader = "" }, CheckRaft, Wrong, "no leader"},
		{"how to change a master", func(*facts) {}, CheckFailover, OK, "framedb cluster failover"},
		{"no findings", func(f *facts) { f.findingsErr = refused }, CheckAgent, Wrong, "refused"},
		{"no authority here", func(f *facts) { f.set("n2", func(m *member) { m.api = findings.ErrNeedsTLS }) }, CheckPorts, Unseen, "requires TLS"},
		{"API closed", func(f *facts) { f.set("n2", func(m *member) { m.api = refused }) }, CheckPorts, Wrong, "REST API of n2"},
		{"gossip closed", func(f *facts) { f.set("n2", func(m *member) { m.gossip = refused }) }, CheckPorts, Wrong, "gossip (TCP) of n2"},
		{"Raft closed", func(f *facts) { f.set("n3", func(m *member) { m.raft = refused }) }, CheckPorts, Wrong, "Raft of n3"},
		{"from elsewhere", func(f *facts) { f.isLocal = false }, CheckPorts, Unseen, "for agents only"},
		{"API closed, from elsewhere", func(f *facts) { f.isLocal = false; f.set("n2", func(m *member) { m.api = refused }) }, CheckPorts, Unseen, "from here"},
		{"versions", func(f *facts) { f.status.Members[2].Version = "v2" }, CheckVersions, Wrong, "v1 on 2 nodes, v2 on 1 node"},
		{"a clock is ahead", func(f *facts) {
			f.set("n2", func(m *member) { m.clock = offset{10 * time.Second, 11 * time.Second} })
		}, CheckClocks, Wrong, "n2 is 9.5s or more ahead of that of n1"},
		{"a clock is behind", func(f *facts) {
			f.set("n3", func(m *member) { m.clock = offset{-4 * time.Second, -3 * time.Second} })
		}, CheckClocks, Wrong, "n1 is 2.5s or more ahead of that of n3"},
		{"all clocks are other than ours", func(f *facts) {
			for _, n := range []wire.NodeName{"n1", "n2", "n3"} {
				f.set(n, func(m *member) { m.clock = offset{time.Hour, time.Hour + time.Second} })
			}
		}, CheckClocks, OK, "agree"},
		{"no tag for a cluster", func(f *facts) { f.status.Clusters[0].NodeTag = "node-9" }, CheckLabels, Wrong, "node-9, which cluster alpha needs"},
		{"no tag for storage", func(f *facts) {
			f.kube.operatorMissing = ""
			f.status.Storage = []wire.PersistentInstance{{ID: "archive", StorageSpec: wire.StorageSpec{NodeTag: "node-8"}}}
		}, CheckLabels, Wrong, "persistent instance archive"},
		{"a label without an agent", func(f *facts) {
			f.kube.nodes = append(f.kube.nodes, kubernetes.Node{Name: "n4", Labels: map[string]string{"framedb": "fast"}})
		}, CheckLabels, Wrong, "node n4 has the label framedb=fast, but no agent"},
		{"a label that is not followed", func(f *facts) { f.kube.nodes[1].Labels["framedb"] = "fast" }, CheckLabels, Wrong, `node n2 uses the tag "node-1", but the node's label is "fast"`},
		{"no labels", func(f *facts) {
			for i := range f.kube.nodes {
				f.kube.nodes[i].Labels, f.nodes[i].Label = nil, ""
			}
		}, CheckLabels, Wrong, "no node has the label"},
		{"labels were not seen", func(f *facts) { f.kube.nodesErr = refused }, CheckLabels, Unseen, "refused"},
		{"sockets elsewhere", func(f *facts) { f.sockets = nil }, CheckSockets, Unseen, "on node n1"},
		{"no socket directory", func(f *facts) { f.sockets.err = os.ErrNotExist }, CheckSockets, Wrong, "not exist"},
		{"sockets closed to Redis", func(f *facts) { f.sockets.mode = os.ModeDir | 0o755 }, CheckSockets, Wrong, "drwxr-xr-x"},
		{"a socket of nobody", func(f *facts) { f.sockets.dead = map[wire.NodeTag]error{"node-1": refused} }, CheckSockets, Wrong, "/s/node-1.sock has no listener"},
		{"memory elsewhere", func(f *facts) { f.memory = nil }, CheckMemory, Unseen, "node n1"},
		{"memory that cannot be seen", func(f *facts) { f.memory.err = refused }, CheckMemory, Unseen, "refused"},
		{"no overcommit, nothing forks", func(f *facts) { f.memory.overcommit = 0 }, CheckMemory, OK, "can fork"},
		{"no overcommit, a small copy", func(f *facts) { f.enableForking(0, 4<<30) }, CheckMemory, OK, "can fork"},
		{"no overcommit, a large copy", func(f *facts) { f.enableForking(0, 5<<30) }, CheckMemory, Wrong, "vm.overcommit_memory is 0: Redis of cluster alpha"},
		{"no bound", func(f *facts) { f.status.Clusters[0].MaxMemory = 0 }, CheckMemory, Notice, "take all memory of the node: alpha"},
		{"strict accounting", func(f *facts) { f.enableForking(2, 1<<30) }, CheckMemory, Wrong, "vm.overcommit_memory is 2"},
		{"a policy that counts twice", func(f *facts) {
			c := &f.status.Clusters[0]
			c.MaxMemoryPolicy = "volatile-lru"
			f.status.Degraded = []string{c.Doubt()}
		}, CheckFrameDBs, Wrong, "counts twice"},
		{"a right is missing", func(f *facts) { f.kube.refused = []string{"may not list pods (x)"} }, CheckRights, Wrong, "the agent may not list pods"},
		{"a certificate that is nobody's", func(f *facts) { f.tls.err = refused }, CheckTLS, Wrong, "refused"},
		{"no operator, none needed", func(f *facts) { f.kube.operatorMissing = "unknown" }, CheckOperator, OK, "only persistent instances"},
		{"no operator", func(f *facts) {
			f.kube.operatorMissing = "unknown"
			f.status.Storage = []wire.PersistentInstance{{StorageSpec: wire.StorageSpec{NodeTag: "node-1"}}}
		}, CheckOperator, Wrong, "need TiDB Operator"},
		{"the operator was not seen", func(f *facts) { f.kube.operatorErr = refused }, CheckOperator, Unseen, "refused"},
		{"degraded", func(f *facts) { f.status.Degraded = []string{"cluster alpha: no master"} }, CheckFrameDBs, Wrong, "no master"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := healthyFacts()
			c.fault(f)
			f.findings = findings.OfStatus(&f.status, f.status.Degraded)
			found := 0
			for _, finding := range diagnose(f) {
				if finding.Check == c.check && finding.Verdict == c.verdict && strings.Contains(finding.What, c.message) {
					found++
				} else if finding.Verdict == Wrong {
					t.Errorf("also %+v", finding)
				}
				if (finding.Verdict == OK) != (finding.Remedy == "") {
					t.Errorf("the remedy does not go with it: %+v", finding)
				}
			}
			if found != 1 {
				t.Errorf("found %d times in %+v", found, diagnose(f))
			}
		})
	}
}

// A refused connection means a stopped agent, not a firewall.
func TestRefusedPortIsNotBlamedOnFirewall(t *testing.T) {
	for err, remedy := range map[error]string{syscall.ECONNREFUSED: "Start the agent", context.DeadlineExceeded: "open the port"} {
		f := healthyFacts()
		f.set("n2", func(m *member) { m.raft = fmt.Errorf("dial: %w", err) })
		found := diagnose(f)
		i := slices.IndexFunc(found, func(f Finding) bool { return f.Verdict == Wrong })
		if i < 0 || !strings.Contains(found[i].Remedy, remedy) {
			t.Errorf("%v: %+v", err, found)
		}
	}
}

func TestDiagnoseReportsLostMajority(t *testing.T) {
	f := healthyFacts()
	f.markDead("n2", "n3")
	f.status.Leader = ""
	f.findings = findings.OfStatus(&f.status, nil)
	var wrong []Check
	for _, finding := range diagnose(f) {
		if finding.Verdict == Wrong {
			wrong = append(wrong, finding.Check)
		}
	}
	if want := []Check{CheckRaft, CheckMembers, CheckMembers}; !slices.Equal(wrong, want) {
		t.Errorf("%v", wrong)
	}
}

// A check that could not query the API server is not reported as wrong.
func TestUnreachableAPIServerDoesNotFailChecks(t *testing.T) {
	f := healthyFacts()
	f.kube = &kubeFacts{err: errors.New("no cluster")}
	for _, finding := range diagnose(f) {
		if finding.Verdict == Wrong {
			t.Errorf("%+v", finding)
		}
	}
}

func TestDiagnoseRunsOtherChecksWithoutAgent(t *testing.T) {
	f := &facts{unreachableErr: errors.New("nobody answers"), programs: errors.New("redis-server is not in PATH"),
		kube: &kubeFacts{refused: []string{"may not list pods (x)"}}}
	got := diagnose(f)
	if CountWrong(got) != 3 || got[0].Check != CheckAgent || got[2].Check != CheckRights {
		t.Errorf("%+v", got)
	}
}

func TestAgentThatRequiresTokenIsUnknown(t *testing.T) {
	for _, refusal := range []error{wire.ErrUnauthorized, wire.ErrForbidden} {
		f := &facts{unreachableErr: fmt.Errorf("status: %w", refusal), running: true, programs: errors.New("redis-server is not in PATH")}
		if got := diagnose(f); len(got) != 1 || got[0].Verdict != Unseen || got[0].Remedy == "" {
			t.Errorf("%v: got %+v, want one finding that is unseen", refusal, got)
		}
	}
}

func TestProcessDriverNeedsNoModeAndNoLabels(t *testing.T) {
	f := healthyFacts()
	f.kube, f.status.Driver = nil, "process"
	f.sockets.mode = os.ModeDir | 0o750
	for _, finding := range diagnose(f) {
		if finding.Verdict != OK || finding.Check == CheckRights || finding.Check == CheckOperator {
			t.Errorf("%+v", finding)
		}
	}
}

func TestClockOffsetIsReadFromDateHeader(t *testing.T) {
	sentAt := time.Date(2026, 1, 2, 3, 4, 5, 900e6, time.UTC)
	receivedAt := sentAt.Add(200 * time.Millisecond)
	got, err := clockOf("Fri, 02 Jan 2026 03:04:15 GMT", sentAt, receivedAt)
	if want := (offset{8900 * time.Millisecond, 10100 * time.Millisecond}); err != nil || got != want {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := clockOf("", sentAt, receivedAt); err == nil {
		t.Error("no date is a time")
	}
}
