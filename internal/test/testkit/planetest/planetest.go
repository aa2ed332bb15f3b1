// Package planetest fakes an agent's control plane for the tests of the client. It imports nothing of the agent.
package planetest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// Plane is an agent with mappings that a test can change; the clusters behind
// them are real.
type Plane struct {
	*httptest.Server

	mu       sync.Mutex
	index    uint64         // guarded by mu, as all below
	mappings []wire.Mapping //
	members  map[wire.ClusterName][]wire.Instance
	events   []wire.Event
	changed  chan struct{} // closed at the next event
	down     bool
	requests int // for sources
	agents   []wire.Member
}

// Start serves a control plane without mappings until the test ends.
func Start(t *testing.T) *Plane {
	t.Helper()
	p := &Plane{index: 1, members: map[wire.ClusterName][]wire.Instance{}, changed: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) {
		p.mu.Lock()
		defer p.mu.Unlock()
		Answer(wire.Status{Node: "node1", Index: p.index, Members: p.agents})(w, r)
	})
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		feature.Announce(w.Header())
		Answer(wire.HealthReport{Status: "ready"})(w, r)
	})
	mux.HandleFunc("GET /v1/credentials", Answer(wire.Credentials{Password: redistest.Password}))
	mux.HandleFunc("GET /v1/sources/{source}", p.source)
	mux.HandleFunc("GET /v1/events", p.stream)
	p.Server = proctest.Serve(t, mux)
	return p
}

func (p *Plane) source(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	if p.down {
		panic(http.ErrAbortHandler) // closes the connection
	}
	answer := wire.SourceRoutes{Source: wire.SourceID(r.PathValue("source"))}
	for _, m := range p.mappings {
		if m.Source == answer.Source {
			answer.Routes = append(answer.Routes, wire.Route{Mapping: m, Members: p.members[m.Cluster]})
		}
	}
	if len(answer.Routes) == 0 {
		w.WriteHeader(http.StatusNotFound)
		json.NewEncoder(w).Encode(wire.FailureOf(wire.Errorf(wire.CodeNotFound, "as scripted")))
		return
	}
	Answer(answer)(w, r)
}

func (p *Plane) stream(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.WriteHeader(http.StatusOK)
	for sent := 0; ; {
		p.mu.Lock()
		events, changed := p.events[sent:], p.changed
		p.mu.Unlock()
		for _, e := range events {
			data, _ := json.Marshal(e)
			fmt.Fprintf(w, "event: change\nid: %d\ndata: %s\n\nevent: index\nid: %d\n\n", e.Index, data, e.Index)
		}
		sent += len(events)
		w.(http.Flusher).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

func (p *Plane) emitLocked(e wire.Event) {
	e.Index = p.index
	p.events = append(p.events, e)
	close(p.changed)
	p.changed = make(chan struct{})
}

// AddCluster starts the servers of a cluster.
func (p *Plane) AddCluster(t *testing.T, name wire.ClusterName, members int) *redistest.Cluster {
	t.Helper()
	c := redistest.StartCluster(t, members)
	p.SetMembers(name, c.Members(name))
	return c
}

// SetMembers adds a cluster that the test has started.
func (p *Plane) SetMembers(name wire.ClusterName, members []wire.Instance) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.members[name] = members
}

// Write maps the source to the cluster on the tag, or moves it there.
func (p *Plane) Write(source wire.SourceID, tag wire.NodeTag, to wire.ClusterName, metadata string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index++
	m := wire.Mapping{Source: source, NodeTag: tag, Cluster: to, ModifyIndex: p.index}
	if metadata != "" {
		m.Metadata = json.RawMessage(metadata)
	}
	p.mappings = append(slices.DeleteFunc(p.mappings, func(o wire.Mapping) bool { return o.Source == source && o.NodeTag == tag }), m)
	slices.SortFunc(p.mappings, func(a, b wire.Mapping) int { return strings.Compare(string(a.NodeTag), string(b.NodeTag)) })
	after, _ := json.Marshal(m)
	p.emitLocked(wire.Event{Table: wire.TableMappings, Op: wire.OpPut, Key: string(source) + "/" + string(tag), After: after})
}

// RemoveCluster announces the removal of a cluster.
func (p *Plane) RemoveCluster(name wire.ClusterName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.index++
	delete(p.members, name)
	p.emitLocked(wire.Event{Table: wire.TableClusters, Op: wire.OpDelete, Key: string(name)})
}

// SetDown decides whether requests for sources lose their connections.
func (p *Plane) SetDown(down bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.down = down
}

// SourceRequests returns the number of requests for sources.
func (p *Plane) SourceRequests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

// SecondAgent is another agent with the same store.
func (p *Plane) SecondAgent(t *testing.T) {
	s := proctest.Serve(t, p.Config.Handler)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.agents = []wire.Member{{Name: "node2", Address: s.Listener.Addr().String(), Alive: true}}
}

// Open connects a client until the test ends.
func (p *Plane) Open(t *testing.T, tags ...wire.NodeTag) *client.FrameDB {
	t.Helper()
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{p.URL}, NodeTags: tags, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
	})
	return db
}

// Answer returns a handler that always sends v as JSON.
func Answer(v any) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(v)
	}
}
