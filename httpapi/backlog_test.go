package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// withSilentGate maps door, gate and yard for the group g. Only gate has a frame, which is an hour old.
func withSilentGate(t *testing.T) *api {
	a, c := withRedis(t, 1)
	to := frames.New(frames.Config{Password: a.cfg.Password, Sentinels: a.cfg.Sentinels}, "real", c.Members("real"))
	defer to.Close()

	sources := []wire.SourceID{"door", "gate", "yard"}
	for _, source := range sources {
		a.store.must(t, state.CreateMapping{Source: source, NodeTag: "node-1"})
	}
	join := groupstore.Join{Consumer: groupstore.Consumer{Group: "g", ID: "a"}, KeepLast: 5, For: time.Hour, Sources: sources}
	if _, err := clusterpool.Groups(to).JoinGroup(t.Context(), join); err != nil {
		t.Fatal(err)
	}

	frame := wire.NewFrameKey("gate", 0, 0, 1)
	pairs := []frames.Pair{{Key: frame.Data("8x8"), Value: []byte("x")}, {Key: frame.Count(), Value: []byte("1")}}
	if err := to.Put(t.Context(), pairs, frames.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	announceAnHourAgo(t, to, frame, "8x8")
	return a
}

func TestBacklogHasOnlyWhatIsAskedFor(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := withSilentGate(t)

	sameJSON(t, a.get("/v1/backlog/behind").want(t, 200).body, `{"real":["gate"]}`)

	groups := decoded[[]map[string]any](t, a.get("/v1/backlog/groups").want(t, 200))
	if len(groups) != 1 || groups[0]["waiting"] != 1.0 || groups[0]["consumers"] != 1.0 {
		t.Errorf("got %v, want one group with a consumer and a frame", groups)
	}

	rows := decoded[[]map[string]any](t, a.get("/v1/backlog/sources?source=gate&source=door&source=gate&source=unmapped").want(t, 200))
	if len(rows) != 2 || rows[0]["behind"] != false || rows[1]["behind"] != true {
		t.Errorf("got %v, want door, and gate behind", rows)
	}

	for _, query := range []string{"", "source=", "source=a%3Fb", strings.Repeat("source=gate&", 101)} {
		a.get("/v1/backlog/sources?"+query).want(t, 400)
	}
}

func TestSilentSourceIsNotBlamedForItsMissingNode(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := withSilentGate(t)
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "gone"}})

	for node, want := range map[wire.NodeName]bool{"n1": true, "gone": false} {
		a.store.must(t, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main", Node: node}}})

		body := string(a.get("/v1/findings").want(t, 200).body)
		if got := strings.Contains(body, "Look at the camera"); got != want {
			t.Errorf("pinned to %s, the camera is blamed: got %v, want %v: %s", node, got, want, body)
		}
	}
}
