package placement

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

// site has the nodes n1 to n3 with the clusters c1 to c3, in the real state without Raft. No Redis
// answers. The tests in internal/test/system/fleet move sources between real servers.
type site struct {
	*storetest.Store
	t     *testing.T
	mover *Mover

	dead     map[wire.NodeName]bool
	term     uint64
	minority bool
	refusals map[wire.SourceID]error // of PrepareMove
}

func newSite(t *testing.T, maxCameras int) *site {
	s := &site{Store: storetest.New(), t: t, dead: map[wire.NodeName]bool{}}
	for _, n := range []string{"1", "2", "3"} {
		name := wire.NodeName("n" + n)
		s.do(state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{"site"}, MaxCameras: maxCameras}})
		s.addCluster(wire.ClusterName("c"+n), name, wire.ClusterSpec{Replicas: 1, Quorum: 1})
	}

	pool := clusterpool.New(frames.Config{}, nil)
	pool.Close()
	s.mover = &Mover{
		Planner: NewPlanner("process", s.members, pool), Store: s, Groups: s, Network: s, Logger: slog.New(slog.DiscardHandler),
		Leader:      func() (bool, uint64) { return true, s.term },
		Answers:     func(_ context.Context, n *wire.Node) bool { return !s.dead[n.Name] },
		ServesAPI:   func(context.Context, *wire.Node) bool { return false },
		MayTakeOver: func(wire.NodeName) bool { return !s.minority },
		fakeRedis:   s.probeRedis,
	}
	return s
}

func (s *site) members() (all []wire.Member) {
	for _, n := range s.View().Nodes() {
		all = append(all, wire.Member{Name: n.Name, Alive: !s.dead[n.Name]})
	}
	return all
}

// Call stops each camera at once. The nodes give no reports, so the Mover learns of them only by its probes.
func (s *site) Call(_ context.Context, to wire.NodeName, text []byte) ([]byte, error) {
	var req request
	if err := json.Unmarshal(bytes.TrimPrefix(text, []byte(callPrefix)), &req); err != nil {
		return nil, err
	}

	if req.Stop == nil || s.dead[to] {
		return nil, wire.ErrUnavailable
	}
	return []byte("{}"), nil
}

// probeRedis finds the Redis of each live node, without runs.
func (s *site) probeRedis(clusters []*wire.Cluster) runs {
	all := runs{}
	for _, c := range clusters {
		all[c.Name] = nil
		if !s.dead[nodeOf(c)] {
			all[c.Name] = map[wire.SourceID]bool{}
		}
	}
	return all
}

func (s *site) PrepareMove(_ context.Context, source wire.SourceID, _ wire.NodeTag, _ wire.ClusterName) error {
	return s.refusals[source]
}

func (s *site) Committed(context.Context, state.Command, uint64) {}

func (s *site) do(cmd state.Command) {
	s.t.Helper()
	s.Must(s.t, cmd)
}

func (s *site) addCluster(name wire.ClusterName, owner wire.NodeName, spec wire.ClusterSpec) {
	spec.NodeTag = "site"
	s.do(state.CreateClusters{Names: []wire.ClusterName{name}, Spec: spec})
	s.do(state.AssignOwner{Item: state.Item{Cluster: name}, Owner: owner})
	s.do(state.ReportCluster{Name: name, Status: wire.ClusterStatus{Phase: wire.PhaseReady, Owner: owner, OwnerEpoch: 1}})
}

// addCameras adds the placed cameras CLUSTER-0, CLUSTER-1 and so on.
func (s *site) addCameras(c wire.ClusterName, count int) {
	for i := range count {
		source := wire.SourceID(fmt.Sprintf("%s-%d", c, i))
		s.do(state.CreateMapping{Source: source, NodeTag: "site", Cluster: c, Placed: true, Metadata: []byte(`{"groups":true}`)})
		s.setCamera(source, "")
	}
}

func (s *site) setCamera(source wire.SourceID, pinnedTo wire.NodeName) {
	s.do(state.PutIngestion{Source: source, Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1:9/main", Node: pinnedTo}}})
}

// roundAt runs a round, and checks how many mappings each cluster has afterwards.
func (s *site) roundAt(second int64, want string) []wire.Finding {
	s.t.Helper()
	problems := s.mover.round(s.t.Context(), time.Unix(second, 0))

	var counts []int
	for _, c := range s.View().Clusters() {
		counts = append(counts, s.View().CountMappingsTo(c.Name))
	}
	if got := fmt.Sprint(counts); got != want {
		s.t.Fatalf("at %d s: got %s mappings, want %s", second, got, want)
	}
	return problems
}
