package demo

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// fakeAgent holds a fake agent's state and records changes to it.
type fakeAgent struct {
	cluster *wire.Cluster // nil: there is none yet
	created wire.Phase    // of a cluster that is created
	mapped  wire.ClusterName
	// metadata are those of the mapping.
	metadata string
	groups   []wire.Group

	mu      sync.Mutex
	changes []string // guarded by mu
}

func (s *fakeAgent) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Method != http.MethodGet {
		s.changes = append(s.changes, r.Method+" "+r.URL.Path)
	}
	answer := func(v any) { json.NewEncoder(w).Encode(v) }
	refuse := func(code wire.Code) {
		w.WriteHeader(code.HTTPStatus())
		answer(wire.FailureOf(wire.Errorf(code, "as the scene says")))
	}
	switch call := r.Method + " " + r.URL.Path; {
	case call == "GET /v1/status":
		answer(wire.Status{Node: "n", Members: []wire.Member{{Name: "m"}, {Name: "n", Tags: []wire.NodeTag{"node-1", "node-a"}}}})
	case call == "GET /v1/clusters/demo" && s.cluster == nil:
		refuse(wire.CodeNotFound)
	case call == "GET /v1/clusters/demo":
		answer(s.cluster)
	case call == "POST /v1/clusters":
		var c wire.Cluster
		json.NewDecoder(r.Body).Decode(&c)
		c.Status.Phase = s.created
		answer(c)
	case call == "PATCH /v1/clusters/demo":
		c := *s.cluster
		c.Status.Phase = wire.PhaseReady
		answer(c)
	case call == "POST /v1/sources/demo-cam/mappings":
		s.mapped, s.metadata = "demo", string(groupsOnlyMetadata)
		answer(struct{}{})
	case call == "GET /v1/groups":
		answer(wire.GroupList{Groups: s.groups})
	case call == "GET /v1/sources/demo-cam" && s.mapped == "":
		refuse(wire.CodeNotFound)
	case call == "GET /v1/sources/demo-cam":
		m := wire.Mapping{NodeTag: "node-1", Cluster: s.mapped, Metadata: json.RawMessage(s.metadata)}
		answer(wire.SourceRoutes{Routes: []wire.Route{{Mapping: m}}})
	default:
		answer(struct{}{})
	}
}

func TestCleanupRemovesOnlyCreatedResources(t *testing.T) {
	t.Parallel()
	cluster := func(phase wire.Phase) *wire.Cluster {
		c := &wire.Cluster{Name: "demo", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1}}
		c.Status.Phase = phase
		return c
	}
	const (
		create, map_ = "POST /v1/clusters", "POST /v1/sources/demo-cam/mappings"
		wait         = "PATCH /v1/clusters/demo"
		unmap, drop  = "DELETE /v1/sources/demo-cam/mappings/node-1", "DELETE /v1/clusters/demo"
	)
	ours := []wire.GroupSource{{Source: "demo-cam"}}
	cases := []struct {
		name    string
		agent   *fakeAgent
		keep    bool
		tag     wire.NodeTag
		fails   *wire.Error
		changes []string
	}{
		{"nothing is there", &fakeAgent{created: wire.PhaseReady}, false, "", nil, []string{create, map_, unmap, drop}},
		{"nothing is there, kept", &fakeAgent{created: wire.PhaseReady}, true, "", nil, []string{create, map_}},
		{"all is there", &fakeAgent{cluster: cluster(wire.PhaseReady), mapped: "demo", metadata: `{"groups": true}`}, false, "", nil, nil},
		{"another group has no consumer", &fakeAgent{cluster: cluster(wire.PhaseReady), mapped: "demo", metadata: `{"groups": true}`,
			groups: []wire.Group{{Name: groups[0], Sources: ours}, {Name: "x", Sources: ours}}}, false, "", wire.ErrConflict, nil},
		{"the source has other readers", &fakeAgent{cluster: cluster(wire.PhaseReady), mapped: "demo", metadata: `{"groups": true, "ref_count": 2}`}, false, "", wire.ErrConflict, nil},
		{"the source has no groups", &fakeAgent{cluster: cluster(wire.PhaseReady), mapped: "demo", metadata: `{"ref_count": 1}`}, false, "", wire.ErrConflict, nil},
		{"the cluster is there", &fakeAgent{cluster: cluster(wire.PhaseDegraded)}, false, "node-1", nil, []string{map_, unmap}},
		{"the cluster is being made", &fakeAgent{cluster: cluster(wire.PhaseCreating)}, false, "", nil, []string{wait, map_, unmap}},
		{"the cluster is being removed", &fakeAgent{cluster: cluster(wire.PhaseRemoving)}, false, "", wire.ErrUnavailable, nil},
		{"the source is in use", &fakeAgent{cluster: cluster(wire.PhaseReady), mapped: "other", metadata: `{"groups": true}`}, false, "", wire.ErrConflict, nil},
		{"another tag", &fakeAgent{cluster: cluster(wire.PhaseReady)}, false, "node-9", wire.ErrConflict, nil},
		{"not ready in time", &fakeAgent{created: wire.PhaseCreating}, false, "", wire.ErrUnavailable, []string{create, drop}},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(tc.agent)
			t.Cleanup(server.Close)
			c, err := client.New(client.Config{Addrs: []string{server.URL}, RetryFor: time.Second})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(c.Close)
			o := Defaults()
			var notes []string
			o.Keep, o.NodeTag, o.Note = tc.keep, tc.tag, func(line string) { notes = append(notes, line) }
			stage, err := setUp(t.Context(), c, o)
			if tc.fails == nil && err != nil || tc.fails != nil && !errors.Is(err, tc.fails) {
				t.Errorf("got %v, want %v", err, tc.fails)
			}
			if err == nil && stage.tag != "node-1" {
				t.Errorf("tag is %q", stage.tag)
			}
			if err := stage.tearDown(t.Context()); err != nil {
				t.Error(err)
			}
			if !slices.Equal(tc.agent.changes, tc.changes) {
				t.Errorf("changed %v\n want %v", tc.agent.changes, tc.changes)
			}
			if output := strings.Contains(strings.Join(notes, "\n"), "stay"); output != tc.keep {
				t.Errorf("notes: %q", notes)
			}
		})
	}
}

func TestCleanupNoteIsRunnable(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		cluster, mapping bool
		want             string
	}{
		{true, true, "cluster demo and source demo-cam stay; to remove what the demo created: " +
			"bin/framedb --addr h:1 source unmap demo-cam --node-tag node-1 && bin/framedb --addr h:1 cluster remove demo"},
		{false, true, "cluster demo and source demo-cam stay; to remove what the demo created: " +
			"bin/framedb --addr h:1 source unmap demo-cam --node-tag node-1"},
		{false, false, "cluster demo and source demo-cam stay"},
	} {
		o := Defaults()
		var notes []string
		o.Command, o.Note = "bin/framedb --addr h:1", func(line string) { notes = append(notes, line) }
		s := &environment{opts: o, tag: "node-1", createdCluster: tc.cluster, createdMapping: tc.mapping, complete: true}
		if err := s.tearDown(t.Context()); err != nil || len(notes) != 1 || notes[0] != tc.want {
			t.Errorf("%v, noted %q\n want %q", err, notes, tc.want)
		}
	}
}
