package actors

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// ownersOf is a plan's input in one line: items as "name@owner", which may end
// in "!" when it is being removed, and begins with "/" when it is a persistent
// FrameDB, with "//" on an external server; nodes as "name:tag", "-" before one that
// is dead, and "~" before one that drains.
func ownersOf(items, nodes string) owners {
	in := owners{now: time.Unix(1000, 0), alive: map[wire.NodeName]bool{}, unfit: map[tenure]time.Time{}, grace: 30 * time.Second}
	for _, word := range strings.Fields(items) {
		word, removing := strings.CutSuffix(word, "!")
		name, owner, _ := strings.Cut(word, "@")
		disk, persistent := strings.CutPrefix(name, "/")
		c := cluster(wire.ClusterName(name), wire.PhaseReady, wire.NodeName(owner))
		c.RecreateEmpty = true
		i := bindings{clusters: true}.cluster(c)
		if persistent {
			row := &wire.PersistentInstance{ID: wire.FrameDBID(strings.Trim(disk, "/")), Status: wire.StorageStatus{Phase: wire.PhaseReady, Owner: c.Status.Owner}}
			row.NodeTag = "a"
			if strings.HasPrefix(disk, "/") {
				row.External = &wire.ExternalStorage{}
			}
			i = bindings{storage: true}.persistent(row)
		}
		if owner != "" {
			i.epoch = 4
		}
		if removing {
			i.phase = wire.PhaseRemoving
		}
		in.items = append(in.items, i)
	}
	for _, word := range strings.Fields(nodes) {
		word, dead := strings.CutPrefix(word, "-")
		word, drains := strings.CutPrefix(word, "~")
		name, tag, _ := strings.Cut(word, ":")
		in.nodes = append(in.nodes, &wire.Node{Name: wire.NodeName(name), Label: wire.NodeTag(tag), Draining: drains})
		in.alive[wire.NodeName(name)] = !dead
	}
	return in
}

// unfitFor marks every owner as unfit for the last d.
func (o owners) unfitFor(d time.Duration) owners {
	for _, i := range o.items {
		o.unfit[tenure{i.Item, i.created, i.epoch}] = o.now.Add(-d)
	}
	return o
}

// text is what a plan does, in one line.
func (p ownersPlan) text() string {
	var words []string
	for _, a := range p.assign {
		words = append(words, fmt.Sprintf("%s%s>%s@%d", a.Cluster, a.Storage, a.Owner, a.Epoch))
	}
	for _, u := range p.unattended {
		words = append(words, fmt.Sprintf("%s%s: %s", u.Cluster, u.Storage, u.Reason))
	}
	return strings.Join(words, " ")
}

func TestPlanOwners(t *testing.T) {
	t.Parallel()
	const past = time.Minute
	unbound := func(in owners) owners {
		for n := range in.items {
			in.items[n].binding, in.items[n].waits = unbound, false
		}
		return in
	}
	onN2 := func(in owners) owners {
		in.items[0].node = "n2"
		in.items[0].binding = bindings{}.cluster(&wire.Cluster{ClusterSpec: wire.ClusterSpec{Node: "n2"}}).binding
		in.items[0].waits = true
		return in.unfitFor(past)
	}
	withReason := func(in owners, reason string) owners {
		in.items[0].phase, in.items[0].reason = wire.PhaseDegraded, reason
		return in
	}
	for _, c := range []struct {
		name string
		in   owners
		want string
	}{
		{"a new one gets an owner", ownersOf("x", "n1:a"), "x>n1@0"},
		{"the one that owns the fewest", ownersOf("w@n1 x", "n1:a n2:a"), "x>n2@0"},
		{"what was just planned counts", ownersOf("x y z", "n1:a n2:a"), "x>n1@0 y>n2@0 z>n1@0"},
		{"only one with the tag", ownersOf("x", "n1:b n2:a"), "x>n2@0"},
		{"only one that lives", ownersOf("x", "-n1:a n2:a"), "x>n2@0"},
		{"only one that does not drain", ownersOf("x", "~n1:a n2:a"), "x>n2@0"},
		{"nobody carries the tag", ownersOf("x", "n1:b"), "x: it has no owner, and no other live node carries a"},
		{"everyone drains", ownersOf("x", "~n1:a"), "x: it has no owner, and every other live node that carries a is draining"},
		{"an owner that lives keeps it", ownersOf("x@n1 y@n1", "n1:a n2:a").unfitFor(past), ""},
		{"also when it drains", ownersOf("x@n1", "~n1:a n2:a").unfitFor(past), ""},
		{"unless another node can go on with it", unbound(ownersOf("x@n1", "~n1:a n2:a")), "x>n2@4"},
		{"and there is one", unbound(ownersOf("x@n1", "~n1:a ~n2:a")), ""},
		{"a gone owner has its time", ownersOf("x@n1", "-n1:a n2:a").unfitFor(29 * time.Second), ""},
		{"then another takes over", ownersOf("x@n1", "-n1:a n2:a").unfitFor(past), "x>n2@4"},
		{"a forgotten node is gone", ownersOf("x@n1", "n2:a").unfitFor(past), "x>n2@4"},
		{"so is one without the tag", ownersOf("x@n1", "n1:b n2:a").unfitFor(past), "x>n2@4"},
		{"nobody can take over", ownersOf("x@n1", "-n1:a n2:b").unfitFor(past), "x: its owner n1 is gone, and no other live node carries a"},
		{"the tag went and nobody has it", ownersOf("x@n1", "n1:b").unfitFor(past), "x: its owner n1 does not carry a any more, and no other live node carries a"},
		{"that is told once", withReason(ownersOf("x@n1", "-n1:a").unfitFor(past), "its owner n1 is gone, and no other live node carries a"), ""},
		{"a node's cluster goes to that node", onN2(ownersOf("x y@n2", "n1:a n2:a")), "x>n2@0"},
		{"and to no other", onN2(ownersOf("x", "n1:a ~n2:a")), "x: its node n2 is draining"},
		{"it stays during a drain", onN2(ownersOf("x@n2", "n1:a ~n2:a")), ""},
		{"it waits for its dead node", onN2(ownersOf("x@n2", "n1:a -n2:a")), "x: its node n2 is gone; if it will not return, `framedb node remove n2` removes the cluster"},
		{"it waits for the tag", onN2(ownersOf("x@n2", "n1:a n2:b")), "x: its node n2 does not carry a any more: give it the tag again, or remove the cluster if nobody needs its frames"},
		{"another node may remove it", onN2(ownersOf("x@n2!", "n1:a -n2:a")), "x>n1@4"},
		{"to end one needs no tag", ownersOf("x@n1!", "-n1:a n2:b").unfitFor(past), "x>n2@4"},
		{"one with the tag is preferred", ownersOf("x@n1!", "-n1:a n2:b n3:a").unfitFor(past), "x>n3@4"},
		{"its owner ends it without the tag", ownersOf("x@n1!", "n1:b n2:a").unfitFor(past), ""},

		{"a new disk gets an owner", ownersOf("/d", "n1:a"), "d>n1@0"},
		{"both kinds count", ownersOf("w@n1 /d", "n1:a n2:a"), "d>n2@0"},
		{"nobody carries a disk's tag", ownersOf("/d", "n1:b"), "d: it has no owner, and no other live node carries a"},
		{"a disk stays on a node that drains", ownersOf("/d@n1", "~n1:a n2:a").unfitFor(past), ""},
		{"a gone owner of a disk has its time", ownersOf("/d@n1", "-n1:a n2:a").unfitFor(29 * time.Second), ""},
		{"nobody takes a disk over", ownersOf("/d@n1", "-n1:a n2:a").unfitFor(past), "d: its data is on node n1, which is gone"},
		{"nor from a forgotten node", ownersOf("/d@n1", "n2:a").unfitFor(past), "d: its data is on node n1, which is gone"},
		{"a disk needs no tag", ownersOf("/d@n1", "n1:b n2:a").unfitFor(past), ""},
		{"that of a disk is told once", withReason(ownersOf("/d@n1", "-n1:a").unfitFor(past), "its data is on node n1, which is gone"), ""},
		{"to remove one, any node will do", ownersOf("/d@n1!", "-n1:a n2:b").unfitFor(past), "d>n2@4"},
		{"but a living owner does it", ownersOf("/d@n1!", "n1:b n2:a").unfitFor(past), ""},
		{"an external server is anybody's", ownersOf("//e@n1", "-n1:a n2:a").unfitFor(past), "e>n2@4"},
		{"also when its owner drains", ownersOf("//e@n1", "~n1:a n2:a"), "e>n2@4"},
		{"a volume of a cluster's, too", unbound(ownersOf("/d@n1", "-n1:a n2:a").unfitFor(past)), "d>n2@4"},
	} {
		if got := planOwners(c.in).text(); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestClusterOnOneNodeWaitsForIt(t *testing.T) {
	t.Parallel()
	const waits = "x: its data is on node n1, which is gone; if it will not return, `framedb node remove n1` recreates the cluster empty"
	for _, c := range []struct {
		name, nodes string
		isEphemeral bool
		change      func(*wire.Cluster)
		want        string
	}{
		{"by default", "-n1:a n2:a", false, func(*wire.Cluster) {}, waits},
		{"as a cache", "-n1:a n2:a", false, func(c *wire.Cluster) { c.RecreateEmpty = true }, "x>n2@0"},
		{"on an ephemeral node", "-n1:a n2:a", true, func(*wire.Cluster) {}, "x>n2@0"},
		{"with backup", "-n1:a n2:a", true, func(c *wire.Cluster) { c.Backup, c.RecreateEmpty = true, true }, waits},
		{"before its first master", "-n1:a n2:a", false, func(c *wire.Cluster) { c.Status.Phase = wire.PhaseCreating }, "x>n2@0"},
		{"without its tag", "n1:b n2:a", false, func(*wire.Cluster) {}, "x: its data is on node n1, which does not carry a any more: " +
			"give it the tag again, or give up the data with `framedb cluster update x --recreate-empty`"},
	} {
		row := cluster("x", wire.PhaseReady, "n1")
		c.change(row)
		in := ownersOf("", c.nodes)
		in.items = []item{bindings{clusters: true, ephemeral: func(wire.NodeName) bool { return c.isEphemeral }}.cluster(row)}

		if got := planOwners(in.unfitFor(time.Minute)).text(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestGracePeriodRestartsWithEachOwner(t *testing.T) {
	t.Parallel()
	in := ownersOf("x@n1 y@n2", "-n1:a n2:a")
	step := func(passed time.Duration) string {
		in.now = in.now.Add(passed)
		plan := planOwners(in)
		in.unfit = plan.unfit
		return plan.text()
	}
	for _, c := range []struct {
		name   string
		passed time.Duration
		change func()
		want   string
	}{
		{"it is seen to be gone", 0, nil, ""},
		{"it is still gone", 20 * time.Second, nil, ""},
		{"it is back", 5 * time.Second, func() { in.alive["n1"] = true }, ""},
		{"it goes again", 20 * time.Second, func() { in.alive["n1"] = false }, ""},
		{"it owns a cluster anew", 29 * time.Second, func() { in.items[0].epoch++ }, ""},
		{"it is gone for too long", 30 * time.Second, nil, "x>n2@5"},
	} {
		if c.change != nil {
			c.change()
		}
		if got := step(c.passed); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// world is a state with nodes that come and go, and the leader's memory.
type world struct {
	*state.State
	index uint64
	now   time.Time
	alive map[wire.NodeName]bool
	unfit map[tenure]time.Time
	bound bool
	// owner records the owner of each epoch.
	owner map[tenure]wire.NodeName
}

func (w *world) do(t rapid.TB, cmd state.Command) error {
	entry, err := state.Encode(cmd, "", w.now)
	if err != nil {
		t.Fatal(err)
	}
	w.index++
	if res := w.Apply(w.index, entry); res.Err != nil {
		return res.Err
	}
	return nil
}

func (w *world) bindings() bindings { return bindings{clusters: w.bound, storage: w.bound} }

// item returns the current state of an item.
func (w *world) item(of state.Item) *item {
	for _, i := range w.bindings().all(w.View()) {
		if i.Item == of {
			return &i
		}
	}
	return nil
}

func (w *world) plan() ownersPlan {
	v := w.View()
	plan := planOwners(owners{now: w.now, items: w.bindings().all(v), nodes: v.Nodes(), alive: w.alive, unfit: w.unfit, grace: 30 * time.Second})
	w.unfit = plan.unfit
	return plan
}

// runPlanner runs the planner until it has nothing to do.
func (w *world) runPlanner(t *rapid.T) {
	for range 2 {
		plan := w.plan()
		for _, cmd := range plan.assign {
			i := w.item(cmd.Item)
			n, ok := w.View().Node(cmd.Owner)
			if !ok || !w.alive[n.Name] || n.Draining {
				t.Fatalf("%v goes to %q, which is dead or drains", cmd.Item, cmd.Owner)
			}
			if w.alive[i.owner] && i.binding != unbound {
				if old, _ := w.View().Node(i.owner); old != nil && mayManage(old, i) {
					t.Fatalf("%v is taken from %q, which works on it", cmd.Item, old.Name)
				}
			}
			if i.waits && i.owner != "" && !i.removing() {
				t.Fatalf("%v is taken from %q, where its data is", cmd.Item, i.owner)
			}
			if err := w.do(t, cmd); err != nil {
				t.Fatalf("%+v: %v", cmd, err)
			}
		}
		for _, cmd := range plan.unattended {
			if err := w.do(t, cmd); err != nil {
				t.Fatalf("%+v: %v", cmd, err)
			}
		}
	}
	if plan := w.plan(); plan.text() != "" {
		t.Fatalf("nothing has changed, and the plan is %s", plan.text())
	}
}

// remember checks that an epoch has one owner.
func (w *world) remember(t *rapid.T) {
	for _, i := range w.bindings().all(w.View()) {
		at := tenure{i.Item, i.created, i.epoch}
		if previous, known := w.owner[at]; known && previous != i.owner {
			t.Fatalf("epoch %d of %v has owners %q and %q", at.epoch, i.Item, previous, i.owner)
		}
		w.owner[at] = i.owner
	}
}

// TestOwnerPlansSurviveRandomEvents has nodes come, go, drain and change tags, leaders
// change, and time pass.
func TestOwnerPlansSurviveRandomEvents(t *testing.T) {
	t.Parallel()
	names, tags := []wire.NodeName{"n1", "n2", "n3"}, []wire.NodeTag{"a", "b"}
	rapid.Check(t, func(t *rapid.T) {
		w := &world{
			State: state.New(), now: time.Unix(1000, 0), alive: map[wire.NodeName]bool{},
			bound: rapid.Bool().Draw(t, "bound"), owner: map[tenure]wire.NodeName{},
		}
		for range rapid.IntRange(1, 40).Draw(t, "events") {
			node := rapid.SampledFrom(names).Draw(t, "node")
			name := rapid.SampledFrom([]wire.ClusterName{"x", "y"}).Draw(t, "cluster")
			tag := rapid.SampledFrom(tags).Draw(t, "tag")
			// Refused commands are ignored.
			disk := rapid.SampledFrom([]wire.FrameDBID{"d", "e"}).Draw(t, "disk")
			switch rapid.IntRange(0, 11).Draw(t, "event") {
			case 0:
				_ = w.do(t, state.RegisterNode{Node: wire.Node{Name: node, Tags: []wire.NodeTag{tag}}})
			case 1:
				w.alive[node] = true
			case 2:
				w.alive[node] = false
			case 3:
				_ = w.do(t, state.DrainNode{Name: node, Draining: rapid.Bool().Draw(t, "draining")})
			case 4:
				_ = w.do(t, state.LabelNode{Name: node, Label: tag})
			case 5:
				_ = w.do(t, state.RemoveNode{Name: node})
			case 6:
				_ = w.do(t, state.CreateClusters{Names: []wire.ClusterName{name}, Spec: wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}})
			case 7:
				_ = w.do(t, state.RemoveCluster{Name: name})
				_ = w.do(t, state.PurgeCluster{Name: name})
			case 8:
				w.now = w.now.Add(20 * time.Second)
			case 9:
				w.unfit = nil // another leader
			case 10:
				spec := wire.StorageSpec{NodeTag: tag}
				if disk == "e" {
					spec.External = &wire.ExternalStorage{Address: "e:1"}
				}
				_ = w.do(t, state.CreateStorage{ID: disk, Spec: spec})
			case 11:
				_ = w.do(t, state.RemoveStorage{ID: disk})
				_ = w.do(t, state.PurgeStorage{ID: disk})
			}
			w.runPlanner(t)
			w.remember(t)
		}
	})
}

func TestOwnershipTimersAreValidated(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		given Ownership
		ok    bool
	}{
		{DefaultOwnership(), true},
		{Ownership{Lease: time.Second, Step: time.Second, Grace: 2 * time.Second}, true},
		{Ownership{Lease: 5 * time.Second, Step: 10 * time.Second, Grace: 14 * time.Second}, false},
		{Ownership{Grace: time.Minute}, false},
	} {
		if err := c.given.validate(); (err == nil) != c.ok {
			t.Errorf("%+v: %v", c.given, err)
		}
	}
}

func TestOwnersStayWhileTheLeaderReachesTooFew(t *testing.T) {
	const withheld = "x: its owner n1 is unreachable, and is not replaced until the leader reaches half of the agents"
	for _, c := range []struct{ items, nodes, want string }{
		{"x@n1", "-n1:a n2:a", withheld},
		{"//x@n1", "~n1:a n2:a", withheld},
		{"x@", "-n1:a n2:a", "x>n2@0"},
		{"x@n1!", "-n1:a n2:a", "x>n2@4"},
		{"x@n1", "n2:a", "x>n2@4"},
	} {
		in := ownersOf(c.items, c.nodes).unfitFor(time.Hour)
		in.mayTakeOver = func(wire.NodeName) bool { return false }

		if got := planOwners(in).text(); got != c.want {
			t.Errorf("%s on %s: got %q, want %q", c.items, c.nodes, got, c.want)
		}
	}
}

func TestPlanOwnersKeepsADatabaseInAnAgentsPodOnItsNode(t *testing.T) {
	row := &wire.PersistentInstance{ID: "far"}
	row.Bodies = &wire.Bodies{Store: "ceph", Engine: wire.EngineMariaDB}

	in := ownersOf("", "n1: n2:")
	in.items = []item{bindings{}.persistent(row)}
	if plan := planOwners(in); len(plan.assign) != 1 {
		t.Errorf("got %+v, want an owner for a bucket without a tag", plan)
	}

	row.Status.Owner = "n1"
	in = ownersOf("", "-n1: n2:")
	in.items = []item{bindings{}.persistent(row)}
	if plan := planOwners(in.unfitFor(time.Hour)); len(plan.assign) != 0 || len(plan.unattended) != 1 {
		t.Errorf("got %+v, want the bucket to wait for the node of its database", plan)
	}
}

func TestNewOwnerOfThreeCopiesLeavesTheirStatus(t *testing.T) {
	t.Parallel()
	for complete, want := range map[int]bool{0: false, 2: true} {
		row := &wire.PersistentInstance{ID: "rows", Status: wire.StorageStatus{Phase: wire.PhaseReady, Owner: "n1", CompleteCopies: complete}}
		row.NodeTag, row.Copies = "a", 3
		in := ownersOf("", "-n1:a n2:a")
		in.items = []item{bindings{storage: true}.persistent(row)}

		if got := planOwners(in.unfitFor(time.Minute)).assign; len(got) != 1 || got[0].KeepsStatus != want {
			t.Errorf("with %d complete copies: got %+v, want one assignment with KeepsStatus %v", complete, got, want)
		}
	}
}
