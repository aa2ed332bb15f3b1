package spread

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"strconv"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/raftstore/state"
)

// maxSteps bounds the steps of one Apply: outdated members stop, and then the Sentinels, the master
// and the replicas start.
const maxSteps = 4

// Driver is the deploy.Driver with which the owner manages one cluster in one epoch. It ignores
// the cluster names that it is given. Only the holder of the cluster's turn may call it.
type Driver struct {
	deploy.Driver // this node's, for the methods that do not concern the cluster

	cfg         Config
	name        wire.ClusterName
	epoch       uint64
	spec        wire.ClusterSpec // of the last Apply
	observed    members          // the last observation
	holdReasons map[int]string   // why the last Apply did not start a member
	missedSpec  []wire.NodeName  // the nodes that were silent when spec was last sent
	answers     []newest.Member  // for the next Apply
}

// NewDriver returns the driver of a cluster that this node owns in the given epoch.
func NewDriver(cfg Config, name wire.ClusterName, epoch uint64) *Driver {
	return &Driver{Driver: cfg.Local, cfg: cfg, name: name, epoch: epoch}
}

// UseAnswers gives the next Apply what the owner has just read from the members' Redis.
func (d *Driver) UseAnswers(answers []newest.Member) { d.answers = answers }

// NodeBound is false: any node can manage the cluster.
func (d *Driver) NodeBound() bool { return false }

func (d *Driver) row(view *state.View) (*wire.Cluster, error) {
	row, ok := view.Cluster(d.name)
	if !ok || row.Status.OwnerEpoch != d.epoch {
		return nil, wire.Errorf(wire.CodeConflict, "this node does not own cluster %s in epoch %d", d.name, d.epoch)
	}
	return row, nil
}

// Observe implements deploy.Driver. It omits members that have no address yet, and those of
// removed nodes. FilesLost is also set if the placement may have to change, or if a node
// that missed the last Apply answers again.
func (d *Driver) Observe(ctx context.Context, _ wire.ClusterName) (found deploy.Deployment, err error) {
	row, err := d.observe(ctx)
	if err != nil {
		return found, err
	}
	movable := d.observed.find(func(m *member) bool { return m.leaving }) != nil && len(d.spareNodes(row)) > 0
	found.FilesLost = movable || len(row.Placement) != row.Replicas
	handsOver := d.observed.handsOver()
	for i, m := range d.observed {
		found.Exists = found.Exists || m.Exists || m.silent != nil
		needsSpec := m.responds() && slices.Contains(d.missedSpec, m.node)
		found.FilesLost = found.FilesLost || m.FilesLost || needsSpec
		if !m.Exists {
			continue
		}
		for _, p := range []*deploy.Process{&m.Member.Redis, &m.Member.Sentinel} {
			if !p.Running && d.holdReasons[i] != "" {
				p.Reason = d.holdReasons[i]
			}
		}
		if handsOver && m.leaving && m.Member.Redis.Running {
			m.Member.Redis.Ending, m.Member.Redis.Reason = true, fmt.Sprintf("member %s is leaving node %s", m.Member.ID, m.node)
		}
		found.Members = append(found.Members, m.Member)
	}
	return found, nil
}

// observe asks the nodes of all placed members, and updates d.observed.
func (d *Driver) observe(ctx context.Context) (*wire.Cluster, error) {
	view := d.cfg.Store.View()
	row, err := d.row(view)
	if err != nil {
		return nil, err
	}
	d.observed = make(members, len(row.Placement))
	for i, name := range row.Placement {
		node, registered := view.Node(name)
		d.observed[i] = member{ordinal: i, node: name, removed: !registered, leaving: registered && shouldVacate(node, row.NodeTag)}
	}
	_ = d.send(ctx, row, func(*member) (request, bool) { return request{}, true }) // a failure makes a member silent
	return row, ctx.Err()
}

// send sends the requests that choose selects to the nodes that have answered so far, in
// parallel. It updates d.observed, and returns the first failure.
func (d *Driver) send(ctx context.Context, row *wire.Cluster, choose func(*member) (request, bool)) error {
	problems := make([]error, len(d.observed))
	var calls task.Group
	for i := range d.observed {
		m := &d.observed[i]
		req, chosen := choose(m)
		if !chosen || !m.responds() {
			continue
		}
		req.Epoch = d.epoch
		req.Order.Neighbors = slices.DeleteFunc(ordinalsOn(row, m.node), func(ordinal int) bool { return ordinal == i })
		req.Part = deploy.Part{Cluster: row.Name, Created: row.CreateIndex, Ordinal: i, Deployment: d.cfg.Network.Deployment()}
		calls.Go(func() {
			rep, err := call(ctx, d.cfg.Network, m.node, req)
			if m.PartState, m.silent = rep.State, err; err != nil {
				m.PartState = d.lastKnown(req.Part, m.node)
			} else if rep.Failure != nil {
				err = rep.Failure
			}
			if err != nil {
				problems[i] = wire.Errorf(wire.AsError(err).Code, "%s on node %s: %s", req.Part.ID(), m.node, wire.AsError(err).Message)
			}
		})
	}
	calls.Wait()
	return cmp.Or(problems...)
}

// lastKnown describes the member of a silent node by its row in the store. Only its agent may be
// down, so its servers count as running.
func (d *Driver) lastKnown(p deploy.Part, node wire.NodeName) deploy.PartState {
	i, ok := d.cfg.Store.View().Instance(p.ID())
	if !ok || i.Node != node {
		return deploy.PartState{}
	}
	return deploy.PartState{Exists: true, Member: deploy.Member{
		ID: i.ID, Ordinal: p.Ordinal, Node: node,
		Redis:    deploy.Process{Running: true, Host: i.Host, Port: i.Port, Socket: i.Socket},
		Sentinel: deploy.Process{Running: true, Host: i.Host, Port: i.SentinelPort},
	}}
}

// spareNodes returns the nodes that may take a member of the cluster, permanent ones and those with the
// fewest members first. A hash breaks ties, so that the first masters of many clusters are on different nodes.
func (d *Driver) spareNodes(row *wire.Cluster) (spare []wire.NodeName) {
	view, alive := d.cfg.Store.View(), d.cfg.Alive()
	load, risk := map[wire.NodeName]int{}, map[wire.NodeName]int{}
	for _, n := range view.NodesWithTag(row.NodeTag) {
		if alive[n.Name] && !n.Draining && !slices.Contains(row.Placement, n.Name) {
			spare, load[n.Name] = append(spare, n.Name), len(view.ClustersPlacedOn(n.Name))
		}
		if n.Ephemeral {
			risk[n.Name] = 1
		}
	}
	hash := func(n wire.NodeName) uint32 { return crc32.ChecksumIEEE([]byte(string(n) + "/" + string(row.Name))) }
	slices.SortFunc(spare, func(a, b wire.NodeName) int {
		return cmp.Or(cmp.Compare(risk[a], risk[b]), cmp.Compare(load[a], load[b]), cmp.Compare(hash(a), hash(b)))
	})
	return spare
}

// Apply implements deploy.Driver. It also places the members, and moves them off draining nodes.
func (d *Driver) Apply(ctx context.Context, _ wire.ClusterName, spec wire.ClusterSpec) error {
	answers := d.answers
	d.spec, d.answers = spec, nil
	row, failed, err := d.prepare(ctx, &spec)
	if err != nil {
		return err
	}
	nodes := d.observed.place(spec.Replicas, d.spareNodes(row))
	if len(d.cfg.Store.View().NodesWithTag(row.NodeTag)) < spec.Replicas {
		nodes = d.observed.share(nodes, spec.Replicas)
	}
	if !slices.Equal(nodes, row.Placement) {
		d.cfg.Logger.Info("placing the members", "cluster", d.name, "nodes", nodes)
		if _, err := d.cfg.Store.Propose(ctx, "", state.PlaceMembers{Name: d.name, Epoch: d.epoch, Nodes: nodes}); err != nil {
			return err
		}
		if err := d.cfg.Store.CatchUp(ctx); err != nil {
			return err
		}
		if row, failed, err = d.prepare(ctx, &spec); err != nil {
			return err
		}
	}
	d.observed.learn(answers)
	if spec.Backup && d.observed.count((*member).reportsMaster) == 0 {
		d.probeSilent(ctx)
	}

	for step, err := 0, error(nil); step < maxSteps && err == nil; step++ {
		plan := d.observed.start(row)
		if d.holdReasons = plan.holdReasons; len(plan.orders) == 0 {
			break
		}
		err = d.sendOrders(ctx, row, &spec, plan.orders)
		failed = cmp.Or(err, failed)
	}

	d.explainRemovedMaster(ctx)
	return cmp.Or(failed, d.unplaced(row, spec.Replicas))
}

// explainRemovedMaster corrects the hold reasons while the master runs on a removed node. The plan
// sees only members, so it takes that master for stopped, and advises a failover that may lose writes.
func (d *Driver) explainRemovedMaster(ctx context.Context) {
	claim, agreed := deploy.NewestMaster(d.observed.claims())
	if !agreed || d.observed.claimedMaster() != nil || !acceptsTCP(ctx, claim.Master) {
		return
	}

	reason := fmt.Sprintf("the master %s still runs on a removed node: stop the Redis, Sentinel and forwarder there, "+
		"so that Sentinel promotes a member", address(claim.Master))
	for i, held := range d.holdReasons {
		if held != "" {
			d.holdReasons[i] = reason + d.observed.waitingFor()
		}
	}
}

// probeSilent tells a node that is off from one that has only lost its agent.
func (d *Driver) probeSilent(ctx context.Context) {
	for i := range d.observed {
		m := &d.observed[i]
		m.listens = m.silent != nil && m.Exists && acceptsTCP(ctx, m.redis())
	}
}

// prepare observes the members and has their nodes repair their files. failed is a failure on
// one node, which must not keep the others from starting.
func (d *Driver) prepare(ctx context.Context, spec *wire.ClusterSpec) (row *wire.Cluster, failed, err error) {
	if row, err = d.observe(ctx); err != nil {
		return nil, nil, err
	}
	failed = d.send(ctx, row, func(*member) (request, bool) { return request{Order: deploy.Order{Spec: spec}}, true })

	// A silent node does not fail the Apply, so Observe has to ask for another one.
	d.missedSpec = nil
	for _, m := range d.observed {
		if m.silent != nil {
			d.missedSpec = append(d.missedSpec, m.node)
		}
	}
	return row, failed, nil
}

func (d *Driver) sendOrders(ctx context.Context, row *wire.Cluster, spec *wire.ClusterSpec, orders map[int]deploy.Order) error {
	return d.send(ctx, row, func(m *member) (request, bool) {
		o, ok := orders[m.ordinal]
		o.Spec = spec
		return request{Order: o}, ok
	})
}

// unplaced returns why a member cannot be created, or nil.
func (d *Driver) unplaced(row *wire.Cluster, size int) error {
	for ordinal := range size {
		switch id := d.name.Member(ordinal); {
		case ordinal >= len(d.observed) || d.observed[ordinal].removed:
			return wire.Errorf(wire.CodeNoLiveNode, "member %s has no node: give the tag %s to another live node", id, row.NodeTag)
		case !d.observed[ordinal].Exists:
			return wire.Errorf(wire.CodeUnavailable, "member %s waits for node %s, which does not answer", id, d.observed[ordinal].node)
		}
	}
	return nil
}

// Restart implements deploy.Driver.
func (d *Driver) Restart(ctx context.Context, id wire.FrameDBID) error {
	if d.spec.Replicas == 0 {
		return wire.Errorf(wire.CodeNotFound, "the cluster of %s has to be applied first", id)
	}
	row, _, err := d.prepare(ctx, &d.spec)
	if err != nil {
		return err
	}
	m, master := d.observed.find(func(m *member) bool { return m.responds() && m.Member.ID == id }), d.observed.claimedMaster()
	switch {
	case m == nil || master == nil || !d.observed.majorityResponds() || !master.reportsMaster():
		return wire.Errorf(wire.CodeUnavailable, "%s is not restarted: its node or the master does not answer", id)
	case m == master:
		return wire.Errorf(wire.CodeConflict, "%s is not restarted: it is the master, make another one master first", id)
	}
	return d.sendOrders(ctx, row, &d.spec, map[int]deploy.Order{m.ordinal: {StopRedis: true, Redis: &deploy.Boot{ReplicaOf: new(master.redis())}}})
}

// Remove implements deploy.Driver. A node that does not answer removes its member when it sees
// that the cluster is gone.
func (d *Driver) Remove(ctx context.Context, _ wire.ClusterName) error {
	row, err := d.observe(ctx)
	if err != nil {
		return err
	}
	return d.send(ctx, row, func(m *member) (request, bool) { return request{Remove: true}, m.Exists })
}

// ServeMaster implements deploy.Driver. The Runners keep a forwarder on each member's node, so it
// only chooses the one to publish: the same as before, as long as that one runs.
func (d *Driver) ServeMaster(ctx context.Context, _ wire.FrameDBID) (wire.Endpoint, error) {
	row, err := d.row(d.cfg.Store.View())
	if err != nil {
		return wire.Endpoint{}, err
	}
	before := row.Status.StableAddress
	if m := d.observed.find(func(m *member) bool { return m.Exists && m.redis().Host == before.Host }); m != nil {
		if m.Forwarder == before || m.silent != nil && acceptsTCP(ctx, before) {
			return before, nil
		}
	}
	if m := d.observed.find(func(m *member) bool { return m.Forwarder.Port != 0 }); m != nil {
		return m.Forwarder, nil
	}
	return wire.Endpoint{}, nil
}

// acceptsTCP reports whether a TCP port accepts connections.
func acceptsTCP(ctx context.Context, at wire.Endpoint) bool {
	dialer := net.Dialer{Timeout: observeTimeout / 2}
	conn, err := dialer.DialContext(ctx, "tcp", address(at))
	return err == nil && conn.Close() == nil
}

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
