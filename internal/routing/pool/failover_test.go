package pool

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

func TestPutOutwaitsATiedElection(t *testing.T) {
	spec := wire.ClusterSpec{AcrossNodes: true}
	spec.ApplyDefaults()
	const promotion = 4 * time.Second // with Sentinel's random delays
	tiedElection := time.Duration(spec.DownAfter+2*spec.FailoverTimeout)*time.Millisecond + promotion

	for members, wantsWait := range map[int]bool{1: false, wire.MinAcrossNodes: true} {
		synctest.Test(t, func(t *testing.T) {
			place := memory("hot", "")
			place.Members = make([]wire.Instance, members) // without addresses, so no master is found
			locator := &fixedLocator{places: map[wire.FrameDBID]Place{}}
			locator.set("hot", place)
			p := New(Config{Locator: locator})
			defer p.Close()

			start := time.Now()
			_, err := p.Store("hot").Put(t.Context(), "k", strings.NewReader("v"), objects.PutOptions{Replicas: objects.MasterOnly})

			if wire.CodeOf(err) != wire.CodeUnavailable {
				t.Errorf("%d members: got %v, want ErrUnavailable", members, err)
			}
			if waited := time.Since(start); (waited > tiedElection) != wantsWait {
				t.Errorf("%d members: the put has waited for %v, and a tied election takes %v", members, waited, tiedElection)
			}
		})
	}
}
