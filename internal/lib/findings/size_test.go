package findings

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestAnswersIncludesDegradedInstances(t *testing.T) {
	for _, c := range []struct {
		phase wire.Phase
		tidb  int
		want  bool
	}{{wire.PhaseReady, 1, true}, {wire.PhaseDegraded, 1, true}, {wire.PhaseDegraded, 0, false}, {wire.PhaseRemoving, 1, false}} {
		p := &wire.PersistentInstance{Status: wire.StorageStatus{Phase: c.phase, Ready: wire.StorageReplicas{TiDB: c.tidb}}}
		if Answers(p) != c.want {
			t.Errorf("%+v", c)
		}
	}
}
