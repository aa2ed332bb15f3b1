package tracking_test

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/tracking"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestTrackerRefusesAnotherClustersServer(t *testing.T) {
	s := redistest.StartMemberOf(t, "beta")

	for cluster, want := range map[wire.ClusterName]error{"alpha": serverid.ErrForeign, "beta": nil, "": nil} {
		cfg := tracking.Config{Network: "tcp", Address: s.Addr(), Password: redistest.Password, Cluster: cluster}
		tracker, err := tracking.Open(t.Context(), cfg)
		if err == nil {
			tracker.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", cluster, err, want)
		}
	}
}
