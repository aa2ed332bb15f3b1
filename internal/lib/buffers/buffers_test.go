package buffers

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestBuffersFitRequestedSize(t *testing.T) {
	var p Pool
	for _, n := range []int{0, 1, 512, 513, 1 << 20, 1<<20 + 1, wire.MaxFrame} {
		b := p.Get(n)
		if len(b.Bytes) < n+spare || n > 512 && len(b.Bytes) > 2*n+spare {
			t.Errorf("%d bytes for %d", len(b.Bytes), n)
		}
		p.Put(b)
	}
}
