package deletednodes

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

const after = 10 * time.Minute

// fixture has the leader n1, and the dead agent n2 without a Node.
type fixture struct {
	*storetest.Store
	t       *testing.T
	sweeper *Sweeper
	now     time.Time

	term                uint64
	alive, exists       map[wire.NodeName]bool
	apiErr, raftErr     error
	givenUp, outOfVotes bool
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{
		Store: storetest.New(), t: t, now: time.Now(), term: 1,
		alive: map[wire.NodeName]bool{"n1": true}, exists: map[wire.NodeName]bool{"n1": true},
	}
	f.Must(t, registration("n1", "kubernetes"), registration("n2", "kubernetes"))

	f.sweeper = &Sweeper{
		Self: "n1", After: after, Store: f, Logger: slog.New(slog.DiscardHandler),
		Leader: func() (bool, uint64) { return f.term > 0, f.term },
		Alive:  func() map[wire.NodeName]bool { return f.alive },
		Exists: func(_ context.Context, name wire.NodeName) (bool, error) {
			if name == "n1" {
				return f.exists[name], nil
			}
			return f.exists[name], f.apiErr
		},
		GiveUp: func(context.Context, wire.NodeName) error {
			f.givenUp = true
			return nil
		},
	}
	return f
}

func registration(name wire.NodeName, driver string) state.Command {
	return state.RegisterNode{Node: wire.Node{Name: name, Driver: driver, Tags: []wire.NodeTag{"site"}}}
}

func (f *fixture) Forget(context.Context, wire.NodeName) error {
	f.outOfVotes = f.raftErr == nil
	return f.raftErr
}

// wantAfter runs a round after some time, and checks that n2 is "counted", "deleted" or "forgotten".
func (f *fixture) wantAfter(d time.Duration, want string) {
	f.t.Helper()
	f.now = f.now.Add(d)
	f.sweeper.round(f.t.Context(), f.now)

	got := "counted"
	if n, registered := f.View().Node("n2"); !registered {
		got = "forgotten"
	} else if n.Deleted {
		got = "deleted"
	}

	if isForgotten := got == "forgotten"; got != want || f.givenUp != isForgotten || f.outOfVotes != isForgotten {
		f.t.Fatalf("got n2 %s, given up: %t, out of Raft: %t; want it %s", got, f.givenUp, f.outOfVotes, want)
	}
}

func (f *fixture) wantFinding(text string) {
	f.t.Helper()
	if got := f.sweeper.Findings(); len(got) != 1 || !strings.Contains(got[0].What, text) {
		f.t.Errorf("got %+v, want a finding with %q", got, text)
	}
}

func TestAgentIsForgottenOnceItsNodeHasBeenGoneForLong(t *testing.T) {
	f := newFixture(t)
	f.wantAfter(0, "counted")
	f.wantAfter(after-time.Second, "counted")
	f.wantAfter(time.Second, "forgotten")
}

func TestWaitBeginsAgain(t *testing.T) {
	for desc, interrupt := range map[string]func(f *fixture, on bool){
		"the Node returns":  func(f *fixture, on bool) { f.exists["n2"] = on },
		"the agent answers": func(f *fixture, on bool) { f.alive["n2"] = on },
		"another one leads": func(f *fixture, on bool) { f.term = map[bool]uint64{true: 0, false: 3}[on] },
	} {
		t.Run(desc, func(t *testing.T) {
			f := newFixture(t)
			f.wantAfter(0, "counted")

			interrupt(f, true)
			f.wantAfter(after, "counted")
			f.wantAfter(after, "counted")

			interrupt(f, false)
			f.wantAfter(time.Second, "counted")
			f.wantAfter(after, "forgotten")
		})
	}
}

func TestFailedCallIsNoDeletion(t *testing.T) {
	f := newFixture(t)
	f.apiErr = errors.New("forbidden")
	f.wantAfter(0, "counted")
	f.wantAfter(after, "counted")
	f.wantFinding("forbidden")

	f.apiErr = nil
	f.wantAfter(after, "counted")

	f.apiErr = errors.New("timeout")
	f.wantAfter(after, "counted")

	f.apiErr = nil
	f.wantAfter(0, "forgotten")
}

func TestAgentStaysWithoutProofOfADeletion(t *testing.T) {
	wrongServer, onServer := newFixture(t), newFixture(t)
	wrongServer.exists["n1"] = false
	onServer.Must(t, registration("n2", "process"))

	for _, f := range []*fixture{wrongServer, onServer} {
		f.wantAfter(0, "counted")
		f.wantAfter(after, "counted")
	}
}

func TestAgentWithTheOnlyCopyStopsCountingButStays(t *testing.T) {
	f := newFixture(t)
	external := &wire.ExternalStorage{Address: "db.example:4000"}
	bucket := wire.StorageSpec{NodeTag: "site", External: external, Exclusive: true, Bodies: &wire.Bodies{Node: "n2", Identity: "0123456789abcdef"}}
	f.Must(t, state.CreateStorage{ID: "corpus", Spec: bucket})

	f.wantAfter(0, "counted")
	f.wantAfter(after, "deleted")
	f.wantFinding("corpus")

	f.Must(t, registration("n2", "kubernetes"))
	f.alive["n2"] = true
	f.wantAfter(0, "counted")

	f.alive["n2"] = false
	f.wantAfter(0, "counted")
	f.wantAfter(after, "deleted")

	f.Must(t, state.RemoveStorage{ID: "corpus"})
	f.term++
	f.wantAfter(0, "forgotten")
}

func TestAgentStaysWhileAClusterMayWaitForItsBackup(t *testing.T) {
	f := newFixture(t)
	f.Must(t, state.CreateClusters{Names: []wire.ClusterName{"c"}, Spec: wire.ClusterSpec{NodeTag: "site", Replicas: 3, Quorum: 2, Backup: true}})
	report := func(role wire.Role, readyMembers int) {
		row, _ := f.View().Cluster("c")
		status := row.Status
		status.ReadyMembers = readyMembers
		f.Must(t, state.ReportCluster{Name: "c", Status: status, Instances: []wire.Instance{
			{ID: "c-redis-node-0", Cluster: "c", Node: "n1", Role: role},
			{ID: "c-redis-node-1", Cluster: "c", Node: "n2", Role: wire.RoleUnknown},
		}})
	}

	report(wire.RoleUnknown, 0)
	f.wantAfter(0, "counted")
	f.wantAfter(after, "deleted")
	f.wantFinding("a backup of cluster c")

	report(wire.RoleMaster, 2)
	f.wantAfter(0, "forgotten")
}

func TestAgentThatRaftKeepsLosesNothing(t *testing.T) {
	f := newFixture(t)
	f.raftErr = wire.Errorf(wire.CodeConflict, "agent is alive")
	f.wantAfter(0, "counted")
	f.wantAfter(after, "deleted")

	f.raftErr = nil
	f.wantAfter(0, "forgotten")
}
