package agent

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client/wire"
)

func TestWaitForUnreachableNodeIsBounded(t *testing.T) {
	o := outages{byNode: map[wire.NodeName]readOutage{}}
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	for _, step := range []struct {
		begin, end int
		failed     bool
		want       string
	}{
		{0, 2, true, "waits"}, {3, 5, true, "waits"}, {8, 10, true, "gives up"}, {17, 17, false, "skips"}, {18, 18, true, "loses"},
		{18, 18, false, "waits"}, {30, 30, true, "waits"}, {3600, 3600, true, "waits"},
	} {
		got := "skips"
		if !o.skips("n", at(step.begin)) {
			long, isNew := o.note("n", step.failed, at(step.begin), at(step.end))
			got = map[[2]bool]string{{}: "waits", {true, true}: "gives up", {true, false}: "loses"}[[2]bool{long, isNew}]
		}
		if got != step.want || o.skips("other", at(step.begin)) {
			t.Errorf("%+v: the consumer %s", step, got)
		}
	}
}

func TestLocalReaderDoesNotAskItself(t *testing.T) {
	r := localReader{agent: &agent{cfg: config.Config{Listen: "127.0.0.1:5000"}}}
	_, err := r.fetch(t.Context(), &wire.Node{Name: "other", Address: "127.0.0.1:5000"}, "id", "cam?0?0__1__8x8")
	if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "listen") {
		t.Errorf("got %v", err)
	}
}
