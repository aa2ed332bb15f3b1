package findings

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestStatusAdvisesToStartADeadOwner(t *testing.T) {
	var c wire.Cluster
	c.Status.Owner = "n2"
	c.Status.Phase = wire.PhaseDegraded

	for alive, want := range map[bool]string{true: "Read the log of the agent on node n2.", false: StartNode("n2")} {
		s := wire.Status{Node: "n1", Members: []wire.Member{{Name: "n2", Alive: alive}}}
		s.Clusters = append(s.Clusters, c)

		if got := storedFindings(&s); len(got) != 1 || got[0].Remedy != want {
			t.Errorf("got %+v, want the remedy %q", got, want)
		}
	}
}

func TestStatusNamesAnAddressThatIsDown(t *testing.T) {
	p := wire.PersistentInstance{ID: "corpus"}
	p.External = &wire.ExternalStorage{Address: "a:4000", Fallbacks: "b:4000"}
	p.Status = wire.StorageStatus{Phase: wire.PhaseReady, URL: "mysql://b:4000", AddressReason: "a:4000: it does not answer"}
	s := wire.Status{Leader: "n1", Storage: []wire.PersistentInstance{p}}

	const want = "persistent instance corpus uses b:4000, and cannot fall back on a:4000: it does not answer"
	if got := downAddresses(&s); len(got) != 1 || got[0].What != want || got[0].Grade != wire.GradeWarning {
		t.Errorf("got %+v, want the warning %q", got, want)
	}

	s.Storage[0].Status.Phase = wire.PhaseDegraded
	if got := downAddresses(&s); len(got) != 0 {
		t.Errorf("got %+v for an instance that no address serves, want nothing", got)
	}
}

func TestStatusNotesOneCopyWhereMoreWereRequested(t *testing.T) {
	p := wire.PersistentInstance{ID: "corpus"}
	p.Replicas.TiKV = 3
	s := wire.Status{Leader: "n1", Driver: "process", Storage: []wire.PersistentInstance{p}}
	if got := OfStatus(&s, nil); len(got) != 1 || !got[0].Notice || got[0].What != OneCopy(&p, s.Driver) {
		t.Errorf("got %+v, want a notice of one copy", got)
	}

	s.Storage[0].External = &wire.ExternalStorage{Address: "a:4000"}
	if got := OfStatus(&s, nil); len(got) != 0 {
		t.Errorf("got %+v for an external database, want nothing", got)
	}
}
