package spread

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/raftstore/state"
)

// runnerPause is the longest time between two passes of a Runner.
const runnerPause = 5 * time.Second

// Runner looks after the members that are on this node. It carries out the owners' orders,
// keeps the sockets and forwarders, and ends members that the store has elsewhere.
type Runner struct {
	cfg   Config
	poked chan struct{}
}

// NewRunner returns a Runner. Handle works before Run is called.
func NewRunner(cfg Config) *Runner { return &Runner{cfg: cfg, poked: make(chan struct{}, 1)} }

// Poke starts a pass soon. It does not block.
func (r *Runner) Poke() {
	select {
	case r.poked <- struct{}{}:
	default:
	}
}

// Handle answers an owner's request.
func (r *Runner) Handle(ctx context.Context, text []byte) ([]byte, error) {
	var req request
	if err := json.Unmarshal(text, &req); err != nil {
		return nil, wire.Errorf(wire.CodeMalformed, "request for a member: %v", err)
	}
	var rep reply
	var err error
	if req.observes() {
		if rep.State, err = r.cfg.Host.Execute(ctx, req.Part, deploy.Order{}); err != nil {
			return nil, err
		}
		return json.Marshal(rep)
	}
	if err := r.authorize(ctx, &req); err != nil {
		return nil, err
	}
	if req.Remove {
		err = r.cfg.Host.Remove(ctx, req.Part.Cluster)
	} else {
		rep.State, err = r.cfg.Host.Execute(ctx, req.Part, req.Order)
	}
	switch {
	case err != nil && !rep.State.Exists:
		return nil, err
	case err != nil:
		rep.Failure = wire.AsError(err)
	}
	return json.Marshal(rep)
}

// authorize checks a request against the leader's state, so that neither a former owner nor a
// delayed request changes anything.
func (r *Runner) authorize(ctx context.Context, req *request) error {
	if err := r.cfg.Store.CatchUp(ctx); err != nil {
		return err
	}
	view, name := r.cfg.Store.View(), req.Part.Cluster
	row, ok := view.Cluster(name)
	switch {
	case !ok || !isPlaced(row, req.Part, r.cfg.Node):
		return wire.Errorf(wire.CodeConflict, "%s is not placed on node %s", req.Part.ID(), r.cfg.Node)
	case row.Status.OwnerEpoch != req.Epoch || req.Remove != (row.Status.Phase == wire.PhaseRemoving):
		return wire.Errorf(wire.CodeConflict, "the order for %s is outdated", req.Part.ID())
	case slices.ContainsFunc(view.LeftoversOn(r.cfg.Node), func(l *state.Leftover) bool { return l.Cluster == name }):
		return wire.Errorf(wire.CodeConflict, "node %s is still cleaning up an earlier cluster named %s", r.cfg.Node, name)
	}
	return nil
}

// Run makes a pass after each change of the clusters that are placed here, and every
// runnerPause, until ctx ends.
func (r *Runner) Run(ctx context.Context) {
	for logged := ""; ctx.Err() == nil; {
		view := r.cfg.Store.View()
		for _, row := range view.ClustersPlacedOn(r.cfg.Node) {
			view.InstancesOf(row.Name) // sets up the watch
		}
		problem := ""
		if err := r.reconcile(ctx, view); err != nil && ctx.Err() == nil {
			if problem = err.Error(); problem != logged {
				r.cfg.Logger.Warn("could not look after the members on this node, will retry", "err", err)
			}
		}
		logged = problem
		r.pause(ctx, view)
	}
}

func (r *Runner) pause(ctx context.Context, view *state.View) {
	ctx, cancel := context.WithTimeout(ctx, runnerPause)
	defer cancel()
	var watch task.Group
	watch.Go(func() {
		_ = view.Changed(ctx)
		cancel()
	})
	select {
	case <-r.poked:
		cancel()
	case <-ctx.Done():
	}
	watch.Wait()
}

func (r *Runner) reconcile(ctx context.Context, view *state.View) error {
	parts, err := r.cfg.Host.Parts(ctx)
	problems := []error{err}
	for _, p := range parts {
		row, ok := view.Cluster(p.Cluster)
		switch {
		case !ok || !isPlaced(row, p, r.cfg.Node):
			err = r.removeStray(ctx, p)
		case row.Status.Phase != wire.PhaseRemoving && servesForNode(row, p):
			err = r.serve(ctx, view, row, p)
		default:
			continue
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", p.ID(), err))
		}
	}
	return errors.Join(problems...)
}

// servesForNode reports whether a placed member is the one that its node's forwarder and links follow:
// the master, or else the first member there.
func servesForNode(row *wire.Cluster, p deploy.Part) bool {
	ordinals := ordinalsOn(row, row.Placement[p.Ordinal])
	if _, master, known := row.Status.Master.SplitMember(); known && slices.Contains(ordinals, master) {
		return p.Ordinal == master
	}
	return p.Ordinal == ordinals[0]
}

// serve keeps the forwarder and the links of a member's cluster.
func (r *Runner) serve(ctx context.Context, view *state.View, row *wire.Cluster, p deploy.Part) error {
	routes := deploy.Routes{Master: row.Status.Master, Healthy: row.Status.Phase == wire.PhaseReady}
	for _, i := range view.InstancesOf(row.Name) {
		_, ordinal, _ := i.ID.SplitMember()
		routes.Members = append(routes.Members, deploy.Address{
			Ordinal: ordinal, Redis: wire.Endpoint{Host: i.Host, Port: i.Port}, Sentinel: wire.Endpoint{Host: i.Host, Port: i.SentinelPort},
		})
	}
	var tagErr error
	if routes.Master == p.ID() {
		tagErr = r.cfg.ServeTag(ctx, row.NodeTag, row.Name, p.ID())
	}
	return errors.Join(tagErr, r.cfg.Host.ServePart(ctx, p, routes))
}

// removeStray ends a member if the leader's state confirms that it does not belong here. It deletes
// the data only if a user asked for that, or if the member left an intact cluster. The member of
// a node that was given up may have the only copy of some frames, so its data is set aside.
func (r *Runner) removeStray(ctx context.Context, p deploy.Part) error {
	confirm, cancel := context.WithTimeout(ctx, orderTimeout)
	defer cancel()
	if err := r.cfg.Store.CatchUp(confirm); err != nil {
		return err
	}
	view := r.cfg.Store.View()
	row, exists := view.Cluster(p.Cluster)
	exists = exists && row.CreateIndex == p.Created
	node, registered := view.Node(r.cfg.Node)
	// A removed node that returns registers anew, without its label. That is no orderly departure.
	left := exists && registered && shouldVacate(node, row.NodeTag) && (node.Draining || node.CreateIndex < row.CreateIndex)
	switch {
	case exists && isPlaced(row, p, r.cfg.Node):
		return nil
	case exists && (p.Ordinal >= row.Replicas || left),
		!exists && p.Deployment == r.cfg.Network.Deployment():
		r.cfg.Logger.Info("removing a member that has left this node", "member", p.ID())
		if exists && slices.Contains(row.Placement, r.cfg.Node) {
			_, err := r.cfg.Host.Execute(ctx, p, deploy.Order{Retire: true})
			return err
		}
		return r.cfg.Host.Remove(ctx, p.Cluster)
	}
	dir, err := r.cfg.Host.SetAside(ctx, p.Cluster)
	if err == nil && dir != "" {
		r.cfg.Logger.Warn("this node was replaced in a cluster; its frames were saved to disk. Read them with a separate Redis server, or delete the directory", "member", p.ID(), "dir", dir)
	}
	return err
}
