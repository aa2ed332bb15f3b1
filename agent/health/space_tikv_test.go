package health

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/tikv"
)

func TestTiKVVolumesAreReportedWhenFull(t *testing.T) {
	p := &wire.PersistentInstance{ID: "disk", StorageSpec: wire.StorageSpec{StorageSize: "10Gi"}}
	for used, want := range map[int64]string{7 << 30: "", 15 << 29: "uses 93 % of the 8.0 GiB", 8 << 30: "refuses puts", 9 << 30: "refuses puts"} {
		found := volumeFindings(p, tikv.Space{Usable: 8 << 30, Used: used})
		if (len(found) == 0) != (want == "") {
			t.Fatalf("%d bytes: %+v", used, found)
		}
		for _, f := range found {
			if !strings.Contains(f.What, want) || (f.Grade == wire.GradeWrong) != (want == "refuses puts") || f.Command != "framedb storage update disk --size 20Gi" {
				t.Errorf("%d bytes: %+v", used, f)
			}
		}
	}
}

func TestTiKVVolumesOfABucketAreNotItsSize(t *testing.T) {
	p := &wire.PersistentInstance{ID: "corpus", StorageSpec: wire.StorageSpec{StorageSize: "10Gi", Bodies: &wire.Bodies{Size: "500Gi"}}}
	found := volumeFindings(p, tikv.Space{Usable: 8 << 30, Used: 8 << 30})
	if want := "framedb storage update corpus --size 20Gi"; len(found) != 1 || found[0].Command != want {
		t.Errorf("got %+v, want the command %s", found, want)
	}
}
