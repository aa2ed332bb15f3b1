package control

import (
	"context"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// unstoredPath is the route of the segments that wait on the disks of the nodes.
const unstoredPath = "/v1/unstored"

// unstoredTimeout limits the question to one agent.
const unstoredTimeout = 3 * time.Second

// UnstoredOn returns the segments that wait on one node.
func (s *Service) UnstoredOn(caller *http.Request, node wire.NodeName) ([]wire.WaitingSegments, error) {
	if node == s.cfg.Node {
		if s.cfg.Unstored == nil {
			return nil, nil
		}
		return s.cfg.Unstored(), nil
	}

	return s.askUnstored(caller, node, http.MethodGet, url.Values{})
}

// DiscardUnstoredOn gives up the segments of a recording that wait on one node, and returns them.
func (s *Service) DiscardUnstoredOn(caller *http.Request, node wire.NodeName, of wire.RecordingOf) ([]wire.WaitingSegments, error) {
	switch {
	case node != s.cfg.Node:
		return s.askUnstored(caller, node, http.MethodDelete, url.Values{"source": {string(of.Source)}, "stage": {string(of.Stage)}})
	case s.cfg.DiscardUnstored == nil:
		return nil, nil
	}
	return s.cfg.DiscardUnstored(of), nil
}

func (s *Service) askUnstored(caller *http.Request, node wire.NodeName, method string, query url.Values) ([]wire.WaitingSegments, error) {
	if !s.Alive(node) {
		return nil, wire.Errorf(wire.CodeUnavailable, "node %q is down", node)
	}

	ctx, cancel := context.WithTimeout(caller.Context(), unstoredTimeout)
	defer cancel()

	var theirs wire.Unstored
	query.Set("local", "")
	err := s.forward(caller.WithContext(ctx), node, method, unstoredPath+"?"+query.Encode(), nil, &theirs)
	return theirs.Waiting, err
}

// GatherUnstored calls ask for all nodes at once, or only for this one if another agent asks.
func (s *Service) GatherUnstored(query url.Values, ask func(wire.NodeName) ([]wire.WaitingSegments, error)) wire.Unstored {
	nodes := []wire.NodeName{s.cfg.Node}
	if !query.Has("local") {
		nodes = nil
		for _, n := range s.cfg.Store.View().Nodes() {
			nodes = append(nodes, n.Name)
		}
	}

	waiting, errs := make([][]wire.WaitingSegments, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { waiting[i], errs[i] = ask(node) })
	}
	asking.Wait()

	all := wire.Unstored{Waiting: []wire.WaitingSegments{}}
	for i, node := range nodes {
		all.Waiting = append(all.Waiting, waiting[i]...)
		if errs[i] != nil {
			all.Unreachable = append(all.Unreachable, node)
		}
	}
	return all
}

// moveOrStop is the remedy for a recording that keeps a bucket from being removed.
func moveOrStop(argument string) string {
	return "first run framedb recording start " + argument + " --to NEW, which also stores what waits on the nodes, or framedb recording stop " + argument
}
