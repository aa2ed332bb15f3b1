package health

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

func TestRepairIsAdvisedWhileItsReasonStands(t *testing.T) {
	var repairs Repairs
	repairs.AdviseRepair("corpus", "its server has exited")

	for reason, want := range map[string]int{"its server has exited": 1, "its disk is full": 0, "": 0} {
		status := wire.StorageStatus{Reason: reason}
		got := repairs.findings([]*wire.PersistentInstance{{ID: "corpus", Status: status}, {ID: "other", Status: status}})
		if len(got) != want || (want == 1 && !findings.AdvisesRepair(&got[0])) {
			t.Errorf("with the reason %q: got %+v, want %d findings that advise the repair", reason, got, want)
		}
	}
}
