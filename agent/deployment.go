package agent

import (
	"context"
	"errors"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/personal/launcher"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/internal/lib/feature"
	"github.com/framedb/framedb/raftstore"
	"github.com/framedb/framedb/raftstore/peer"
)

func openStore(_ context.Context, a *agent) error {
	var network peer.Network = a.raftNetwork
	if a.cfg.Personal {
		network = launcher.ClosedNetwork{}
	}

	store, err := raftstore.Open(raftstore.Config{
		Node: a.node, Dir: a.dir.Join(datadir.RaftDir), Bind: a.cfg.RaftBind, Label: a.cfg.GossipLabel,
		Advertise: announced(&a.cfg, a.cfg.RaftBind), Expect: a.cfg.Expect, MaxVoters: a.cfg.MaxVoters, Peers: a.peers, Namesakes: a.peers.namesakes, Network: network,
		Tags: a.cfg.NodeTags, Logger: a.log, Registerer: a.metrics,

		ClaimFounding: claimFounding(a), HasClaimed: a.hasClaimed,
	})
	if err != nil {
		return explainPersonalLog(a, err)
	}
	a.store = store
	a.lifecycle.started("Raft store", func(context.Context) error { return store.Close() })
	return nil
}

func openGossip(_ context.Context, a *agent) error {
	room := a.roomToPublish(memberRoom{})
	gossip, err := cluster.Open(cluster.Config{
		Node: a.node, Label: a.cfg.GossipLabel, Key: a.secret.GossipKey(), Join: a.cfg.Join,
		Bind: a.cfg.GossipBind, Advertise: announced(&a.cfg, a.cfg.GossipBind), Alone: a.cfg.Personal,
		Meta: cluster.Meta{
			API: a.reachable(a.cfg.Listen), Raft: a.store.Addr(), Version: version, Fields: int(feature.Latest),
			Galera: a.hasGalera(), RoomMiB: room.databases, FilesRoomMiB: room.files, LastRoomMiB: room.last,
		},
		Logger: a.log, Registerer: a.metrics,
	})
	if err != nil {
		return err
	}
	a.gossip = gossip
	a.peers.follow(gossip)

	stopProbing := a.startLoop("probes of missed agents", func(ctx context.Context) error {
		probeMissed(ctx, a)
		return nil
	})

	a.lifecycle.started("gossip", func(ctx context.Context) error {
		return errors.Join(stopProbing(ctx), gossip.Leave(ctx), gossip.Close())
	})
	return nil
}

func (a *agent) isLeader() (bool, uint64) {
	raft := a.store.Status()
	return raft.IsLeader, raft.Term
}

// alive returns this node and the nodes that gossip or Raft sees as alive.
func (a *agent) alive() map[wire.NodeName]bool {
	alive := map[wire.NodeName]bool{a.node: true}
	for _, s := range a.servers() {
		if s.Alive {
			alive[s.Name] = true
		}
	}
	return alive
}
