package findings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// statusWith has the live node n1, the node n2 with the tag edge, and one instance that n2 owns.
func statusWith(driver string, spec wire.StorageSpec, isAlive bool) *wire.Status {
	p := wire.PersistentInstance{ID: "corpus", StorageSpec: spec}
	p.Status = wire.StorageStatus{Owner: "n2", Phase: wire.PhaseReady}
	if !isAlive {
		p.Status.Phase = wire.PhaseDegraded
	}

	members := []wire.Member{{Name: "n1", Alive: true}, {Name: "n2", Alive: isAlive, Tags: []wire.NodeTag{"edge"}}}
	return &wire.Status{Node: "n1", Leader: "n1", Driver: driver, Members: members, Storage: []wire.PersistentInstance{p}}
}

func TestFindingsOfANodeWithAnInstance(t *testing.T) {
	external := &wire.ExternalStorage{Address: "db:4000"}
	const adopt, label = "wrong: framedb bucket adopt corpus --node NEW", "wrong: framedb node label NODE former"
	const ofOwner = "wrong: framedb storage info corpus; warning: framedb node remove n2"

	for name, c := range map[string]struct {
		driver string
		spec   wire.StorageSpec
		// The grades and commands if the node has lost the instance's tag, and if it is dead.
		relabeled, dead string
	}{
		"bucket":              {"process", wire.StorageSpec{Bodies: &wire.Bodies{Node: "n2"}}, "", adopt},
		"files of a bucket":   {"process", wire.StorageSpec{Bodies: &wire.Bodies{Node: "n2"}, External: external}, "", adopt},
		"bucket in a store":   {"process", wire.StorageSpec{Bodies: &wire.Bodies{Store: "ceph"}}, "", "wrong: framedb bucket list"},
		"persistent instance": {"process", wire.StorageSpec{}, "", "wrong: framedb storage list"},
		"external database":   {"process", wire.StorageSpec{External: external}, label, ofOwner},
		"bucket in a pod":     {"kubernetes", wire.StorageSpec{Bodies: &wire.Bodies{Node: "n2", Engine: wire.EngineMariaDB}}, "", adopt},
		"pods of TiDB":        {"kubernetes", wire.StorageSpec{}, "wrong: kubectl label node NODE --overwrite framedb=former", ofOwner},
	} {
		problems := func(tag wire.NodeTag, isAlive bool) string {
			c.spec.NodeTag = tag

			var all []string
			for _, f := range OfStatus(statusWith(c.driver, c.spec, isAlive), nil) {
				if !f.Notice {
					all = append(all, fmt.Sprintf("%s: %s", f.Grade, f.Command))
				}
			}
			return strings.Join(all, "; ")
		}

		if got := problems("former", true); got != c.relabeled {
			t.Errorf("%s on a relabeled node: got %q, want %q", name, got, c.relabeled)
		}
		if got := problems("edge", false); got != c.dead {
			t.Errorf("%s on a dead node: got %q, want %q", name, got, c.dead)
		}
	}
}

func TestDeadAgentOfAnotherVersionIsToBeUpgraded(t *testing.T) {
	for version, want := range map[string]string{
		"v1.0.0": "It last ran version v1.0.0: upgrade it if that is older than v2.0.0. Start it.",
		"v2.0.0": "Start it.",
		"":       "Start it.",
	} {
		s := statusWith("process", wire.StorageSpec{}, false)
		s.Version, s.Members[1].Version = "v2.0.0", version

		if got := deadAgents(s); len(got) != 1 || !strings.HasPrefix(got[0].Remedy, want) {
			t.Errorf("version %q: got %+v, want a remedy that begins with %q", version, got, want)
		}
	}
}
