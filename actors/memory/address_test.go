package memory

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestStableAddressIsReported(t *testing.T) {
	t.Parallel()
	none, former, current := wire.Endpoint{}, redisAt(8), redisAt(9)
	for _, c := range []struct {
		name                 string
		stored, served, want wire.Endpoint
	}{
		{"the first address", none, current, current},
		{"a stored address is kept up to date", former, current, current},
		{"no master was seen since the start", former, none, former},
	} {
		_, w := newOwnerWorker(t)
		w.cfg.Record.past.stable = c.served
		status := wire.ClusterStatus{StableAddress: c.stored}
		if w.reportAddress(&status); status.StableAddress != c.want {
			t.Errorf("%s: got %v, want %v", c.name, status.StableAddress, c.want)
		}
	}
}
