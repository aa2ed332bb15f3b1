package spread

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/raftstore/state"
)

// threeNodes is the store and the network of a healthy cluster on the nodes a, b and c.
type threeNodes struct {
	Store
	state  *state.State
	silent wire.NodeName
	parts  members             // what each node answers
	specs  [3]wire.ClusterSpec // what each node was last sent
}

func newThreeNodes(t *testing.T, spec wire.ClusterSpec) *threeNodes {
	names := []wire.NodeName{"a", "b", "c"}
	var commands []state.Command
	for _, name := range names {
		commands = append(commands, state.RegisterNode{Node: wire.Node{Name: name, Tags: []wire.NodeTag{spec.NodeTag}}})
	}
	commands = append(commands,
		state.CreateClusters{Names: []wire.ClusterName{"wide"}, Spec: spec},
		state.AssignOwner{Item: state.Item{Cluster: "wide"}, Owner: "a"},
		state.PlaceMembers{Name: "wide", Epoch: 1, Nodes: names},
	)

	nodes := &threeNodes{state: state.New(), parts: healthy()}
	for i, command := range commands {
		entry, err := state.Encode(command, "", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		if result := nodes.state.Apply(uint64(i+1), entry); result.Err != nil {
			t.Fatal(result.Err)
		}
	}
	return nodes
}

func (n *threeNodes) View() *state.View { return n.state.View() }

func (n *threeNodes) Deployment() string { return "test" }

func (n *threeNodes) Call(_ context.Context, to wire.NodeName, text []byte) ([]byte, error) {
	if to == n.silent {
		return nil, errors.New("no answer")
	}

	var req request
	if err := json.Unmarshal(text, &req); err != nil {
		return nil, err
	}
	if req.Order.Spec != nil {
		n.specs[req.Part.Ordinal] = *req.Order.Spec
	}
	return json.Marshal(reply{State: n.parts[req.Part.Ordinal].PartState})
}

func TestDriverAppliesAgainWhenASilentNodeReturns(t *testing.T) {
	spec := wire.ClusterSpec{NodeTag: "gpu", Replicas: 3, Quorum: 2, AcrossNodes: true}
	nodes := newThreeNodes(t, spec)
	driver := NewDriver(Config{Store: nodes, Network: nodes, Alive: func() map[wire.NodeName]bool { return nil }}, "wide", 1)
	asksForApply := func() bool {
		found, err := driver.Observe(t.Context(), "wide")
		if err != nil {
			t.Fatal(err)
		}
		return found.FilesLost
	}

	spec.TLS, nodes.silent = true, "b"
	_ = driver.Apply(t.Context(), "wide", spec) // it may name the silent node
	if asksForApply() {
		t.Error("the driver asks for an Apply while the node is silent")
	}

	nodes.silent = ""
	if !asksForApply() {
		t.Fatal("the driver asks for no Apply, so node b keeps the former spec")
	}

	if err := driver.Apply(t.Context(), "wide", spec); err != nil {
		t.Fatal(err)
	}
	if !nodes.specs[1].TLS || asksForApply() {
		t.Errorf("node b has %+v, want TLS and no further Apply", nodes.specs[1])
	}
}

func TestDriverAdvisesToStopAMasterThatRunsOnARemovedNode(t *testing.T) {
	master, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer master.Close()
	at := wire.Endpoint{Host: "127.0.0.1", Port: master.Addr().(*net.TCPAddr).Port}

	// Node a has taken the removed node's member, and the others still follow the master there.
	spec := wire.ClusterSpec{NodeTag: "gpu", Replicas: 3, Quorum: 2, AcrossNodes: true}
	nodes := newThreeNodes(t, spec)
	for i := range nodes.parts {
		nodes.parts[i].Claim, nodes.parts[i].Follows = &deploy.Claim{Master: at, Epoch: 4}, at
	}
	stop(nodes.parts, 0)

	driver := NewDriver(Config{Store: nodes, Network: nodes, Alive: func() map[wire.NodeName]bool { return nil }}, "wide", 1)
	reason := func() string {
		if err := driver.Apply(t.Context(), "wide", spec); err != nil {
			t.Fatal(err)
		}
		found, err := driver.Observe(t.Context(), "wide")
		if err != nil {
			t.Fatal(err)
		}
		return found.Members[0].Redis.Reason
	}

	got := reason()
	if !strings.Contains(got, "stop the Redis") || strings.Contains(got, "--force") {
		t.Errorf("got %q, want the advice to stop the master, and no --force", got)
	}

	master.Close()
	if got, want := reason(), "--force"; !strings.Contains(got, want) {
		t.Errorf("got %q after the master has stopped, want %q", got, want)
	}
}
