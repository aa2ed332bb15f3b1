package raftstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"reflect"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
	"github.com/framedb/framedb/raftstore/state"
)

// Raft's settings.
const (
	// heartbeatTimeout is how long a follower waits for the leader before it starts an
	// election. A lower value replaces a lost leader sooner; a higher one tolerates a slow
	// disk or a machine that Redis keeps busy. An election takes one to three timeouts,
	// because a follower grants no vote while it still has a leader. The leader sends ten
	// heartbeats per timeout, independently of its disk. A sole voter skips the timeout: see
	// electNow.
	heartbeatTimeout = 700 * time.Millisecond
	// electionTimeout bounds one round of votes. It must be at least heartbeatTimeout.
	electionTimeout = 700 * time.Millisecond
	// leaderLease is how long a leader stays in office without reaching a majority. It must
	// not exceed heartbeatTimeout.
	leaderLease = 500 * time.Millisecond
	// snapshotThreshold is the minimum number of entries between snapshots, unless maxGrowth
	// is reached first. A lower value shortens the replay at a restart; a higher one writes
	// the whole state less often. 8192 entries replay in well under a second.
	snapshotThreshold = 8192
	// snapshotInterval is how often the threshold is checked. Raft adds up to the same amount
	// as jitter.
	snapshotInterval = 2 * time.Minute
	// trailingLogs is the maximum number of entries kept after a snapshot, so that a follower
	// can catch up from the log after a short outage. See trailingBytes.
	trailingLogs = 10240

	// transportTimeout bounds one exchange with another node.
	transportTimeout = 10 * time.Second
	// transportPool is how many idle connections are kept to each node.
	transportPool = 3
	// transportInFlight is the number of messages in flight to one node. 1 disables
	// pipelining, which would overlap the next message with the follower's fsync. A pipeline
	// can hang forever after a follower rejects a message (raft#612).
	transportInFlight = 1
)

// Open opens the log and starts Raft; Close ends both. It returns before there
// is a leader: see WaitReady.
//
// Errors: ErrInvalidArgument (Field names the part of cfg), ErrConflict
// (another agent has Dir or Bind, or Dir belongs to another node), ErrDiskFull;
// anything else is a damaged Dir. Each says what to do.
func Open(cfg Config) (_ *Store, err error) {
	cfg.fill()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	if err := checkRaftFields(reflect.TypeFor[raft.Raft]()); err != nil {
		return nil, err
	}
	s := &Store{
		cfg: cfg, state: state.New(), metrics: newMetrics(), opened: time.Now(),
		slots:   make(chan struct{}, maxProposals),
		closing: make(chan struct{}), stopped: make(chan struct{}),
		reviewWanted: make(chan struct{}, 1),
	}
	s.handsOver.Store(true)
	s.close, s.reads = s.closeOnce(), newReads(s)
	undo := func() {}
	defer func() {
		if err != nil {
			undo()
		}
	}()
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, dirError(cfg.Dir, err)
	}
	// Lock Dir before touching anything in it.
	if s.logs, err = openLogStore(cfg.Dir, cfg.Node, s.metrics.written); err != nil {
		return nil, err
	}
	undo = func() { _ = s.logs.close() }
	if cfg.hooks.write != nil {
		s.logs.write = cfg.hooks.write
	}
	s.log = &raftLogger{log: cfg.Logger.With("component", "raft")}
	snaps, err := openSnapshots(s.logs, s.log)
	if err != nil {
		return nil, err
	}
	if s.port, err = peer.Listen(peer.Config{
		Node: cfg.Node, Label: cfg.Label, Bind: cfg.Bind, Advertise: cfg.Advertise, Network: cfg.Network,
		Logger: cfg.Logger.With("component", "peer"),
	}); err != nil {
		return nil, err
	}
	s.directory = &directory{
		peers: cfg.Peers, maxAge: cfg.Membership.Interval,
		self: Peer{Name: cfg.Node, Addr: s.Addr(), Alive: true},
	}
	s.transport = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: s.port.Raft(), ServerAddressProvider: s.directory, MaxPool: transportPool,
		MaxRPCsInFlight: transportInFlight, Timeout: transportTimeout, Logger: s.log,
	})
	undo = func() { _ = s.transport.Close(); _ = s.port.Close(); _ = s.logs.close() }
	deploymentID, err := s.start(raftConfig(cfg.Node, s.log), snaps)
	if err != nil {
		return nil, err
	}
	s.notifier = newCommitNotifier(s.raft)
	s.leader, s.membership = newLeaderLink(s), newMembership(s, deploymentID)
	if s.calls, err = s.port.Serve(&rpcService{s}); err != nil {
		return nil, errors.Join(err, s.raft.Shutdown().Error(), s.logs.close())
	}
	s.membership.start()
	s.compacting.Go(s.compact)
	undo = func() { _ = s.Close() }
	if err := s.metrics.register(cfg.Registerer, s); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	if v := s.Status().Voters; len(v) == 1 && v[0] == cfg.Node {
		err = s.electNow()
	}
	return s, err
}

func dirError(dir string, err error) error {
	if isDiskFull(err) {
		return diskFull(dir, err)
	}
	return wire.InField("dir", wire.Errorf(wire.CodeInvalidArgument, "%v: give a directory that this user may write to", err))
}

func raftConfig(node wire.NodeName, log *raftLogger) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(node)
	// One millisecond extra lets electNow lower the timeouts.
	c.HeartbeatTimeout = heartbeatTimeout + time.Millisecond
	c.ElectionTimeout = electionTimeout + time.Millisecond
	c.LeaderLeaseTimeout = leaderLease
	c.SnapshotThreshold = snapshotThreshold
	c.SnapshotInterval = snapshotInterval
	c.TrailingLogs = trailingLogs
	c.NoLegacyTelemetry = true
	c.Logger = log
	return c
}

// start bootstraps a single-node cluster if required, and starts Raft on the log.
func (s *Store) start(conf *raft.Config, snaps *snapshots) (record, error) {
	deploymentID := s.logs.record()
	last, err := s.logs.LastIndex()
	if err != nil {
		return record{}, fmt.Errorf("look for Raft state: %w", err)
	}
	shots, err := snaps.List()
	if err != nil {
		return record{}, fmt.Errorf("look for Raft state: %w", err)
	}
	s.logs.initGrowth(shots)
	switch state := last > 0 || len(shots) > 0; {
	case !state:
		deploymentID, err = s.begin(deploymentID, conf, snaps)
	case deploymentID.deploymentID() == "": // a single-node log written before clusters had names
		deploymentID = deploymentID.join(rand.Text())
		err = s.logs.putRecord(deploymentID)
	}
	if err != nil {
		return record{}, err
	}
	if err := s.port.SetCluster(context.Background(), deploymentID.deploymentID()); err != nil {
		return record{}, err
	}
	s.contacts = newContacts(s.cfg.hooks.split.gap)
	s.heartbeats = newHeartbeats(s.cfg.hooks.failureDelay, func(name wire.NodeName) bool { return s.directory.get()[name].Alive })
	s.lags = newLags(s.cfg.hooks.split.gap)
	transport := s.cfg.hooks.transport(s.transport)
	transport = transferTransport{transport}
	transport = stallTransport{transport, s.isStalled}
	transport = heartbeatTransport{transport, s.heartbeats}
	transport = contactTransport{transport, s.contacts}
	transport = lagTransport{transport, s.lags, func() uint64 { return s.View().Index() }}
	if s.raft, err = newRaft(conf, s.cfg.hooks.fsm(fsm{s.state}), s.logs, snaps, transport); err != nil {
		return record{}, err
	}
	s.catchUpQueues = watchCatchUpQueues(s.raft)
	return deploymentID, nil
}

// begin prepares a node without Raft state. If the node was a founder, it stopped before
// it bootstrapped, so its founding is withdrawn.
func (s *Store) begin(deploymentID record, conf *raft.Config, snaps *snapshots) (record, error) {
	if p := deploymentID.Promise; p != nil && p.founder().DataID == s.DataID() {
		deploymentID = deploymentID.release()
		if err := s.logs.putRecord(deploymentID); err != nil {
			return record{}, err
		}
	}
	if s.cfg.Expect != 1 || s.cfg.ClaimFounding != nil || deploymentID.Cluster != "" || deploymentID.Promise != nil {
		return deploymentID, nil
	}
	deploymentID = deploymentID.join(rand.Text())
	return deploymentID, s.bootstrap(deploymentID, conf, snaps)
}

// bootstrap founds a single-node cluster. Raft writes the term and the first entry
// separately, and a crash in between would leave the node with state but no configuration
// forever. bootstrap therefore combines both in one write.
func (s *Store) bootstrap(deploymentID record, conf *raft.Config, snaps *snapshots) error {
	voters := raft.Configuration{Servers: []raft.Server{{
		Suffrage: raft.Voter, ID: conf.LocalID, Address: s.transport.LocalAddr(),
	}}}
	err := s.logs.atomically(func(logs *logStore) error {
		return errors.Join(
			logs.forgetVotes(), logs.putRecord(deploymentID),
			raft.BootstrapCluster(conf, logs, logs, snaps, s.transport, voters),
		)
	})
	if full := s.logs.full.Load(); full != nil {
		return full
	}
	if err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}
	return nil
}

// newRaft calls raft.NewRaft, which reads the snapshot and all later entries. It turns
// Raft's panic on a damaged or missing entry into an error.
func newRaft(conf *raft.Config, f raft.FSM, logs *logStore, snaps *snapshots, trans fullTransport) (r *raft.Raft, err error) {
	defer func() {
		if p := recover(); p != nil {
			cause, ok := p.(error)
			if !ok {
				panic(p)
			}
			err = damaged(logs.dir, fmt.Errorf("read the log and the snapshots: %w", cause))
		}
	}()

	entries := &boundaryLog{logStore: logs}
	snaps.discardLog = entries.discard
	rpcs := newInbox(boundaryTransport{trans})
	if r, err = raft.NewRaft(conf, f, entries, logs, snaps, rpcs); err != nil {
		return nil, damaged(logs.dir, fmt.Errorf("read the log and the snapshots: %w", err))
	}

	entries.attach(r)
	rpcs.start(localHistory{r, logs, snaps})
	return r, nil
}

// electNow starts an election now rather than after one to two heartbeat timeouts. It is for
// a sole voter or a founder, which cannot disrupt a leader. Lowering the timeout makes
// Raft check it immediately, and it has expired because no leader was ever seen. The
// cluster is thus ready in milliseconds and keeps its normal timeouts. Only the first call
// has an effect.
func (s *Store) electNow() error {
	s.log.expectWarning()
	return s.reload(func(c *raft.ReloadableConfig) {
		c.HeartbeatTimeout, c.ElectionTimeout = heartbeatTimeout, electionTimeout
	})
}
