package memory

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestHandoverPausesNoWritesWhileSentinelIsInTiltMode(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t)
	tilted := redistest.StartSentinel(t, master.Endpoint, 1, redistest.Password)

	// Each tick now counts as a stall.
	rdb := tilted.Client()
	if err := rdb.Do(t.Context(), "SENTINEL", "DEBUG", "tilt-trigger", 1).Err(); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "TILT mode", testkit.Holds(func() bool {
		return rdb.InfoMap(t.Context(), "sentinel").Item("Sentinel", "sentinel_tilt") == "1"
	}))

	conns, sentinels := NewConns(redistest.Password), sentinel.New(sentinel.Config{Password: redistest.Password})
	defer conns.Close()
	defer sentinels.Close()

	w := &worker{cfg: Config{Record: &Record{conns: conns}, Sentinels: sentinels}}
	err := w.failover(t.Context(), Failover{Sentinels: []wire.Endpoint{tilted.Endpoint}, Pause: master.Endpoint})
	if !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("got %v, want %v", err, wire.ErrUnavailable)
	}
	if pauses := master.Client().InfoMap(t.Context(), "commandstats").Item("Commandstats", "cmdstat_client|pause"); pauses != "" {
		t.Errorf("got the pauses %q, want none", pauses)
	}
}
