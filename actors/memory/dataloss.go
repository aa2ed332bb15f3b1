package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/internal/routing/placement"
)

// Origin identifies a Redis process and the history of its data.
type Origin struct {
	RunID  string
	Uptime time.Duration // in whole seconds
	// ReplID is the Redis replication ID. FormerReplID is the ID that a promoted replica had
	// before its promotion.
	ReplID, FormerReplID string
}

// DataLoss records that a cluster is empty: it restarted without any backup, or was recreated.
type DataLoss = wire.DataLoss

// lossDetector compares successive observations of a cluster. It only reports; no
// action depends on it.
type lossDetector struct {
	master    Info      // as last seen
	seenAt    time.Time // when that was
	holders   []string  // run IDs of that master and its replicas
	downSince time.Time // when all members were found stopped, if no master had been seen yet
	absent    bool      // the cluster is being recreated, and that loss is recorded
	last      DataLoss
	emptied   string // the run ID of the first master after that loss
}

// observe reports whether the observation shows a new loss.
func (d *lossDetector) observe(c *wire.Cluster, o *Observation) bool {
	if o.Err != nil {
		return false
	}
	keepsData := c.Status.Phase == wire.PhaseCreating || d.absent
	if d.downSince.IsZero() && !keepsData && !slices.ContainsFunc(o.Members, func(m Member) bool { return m.Redis.Running }) {
		d.downSince = o.At
	}
	m := workingMaster(c, o)
	if m == nil || m.stampErr != nil {
		return false
	}
	keys, lost := d.lostBy(m.Info.Origin, o.At)
	if lost = lost && !keepsData && (!c.Backup || lostBackup(c, m, keys)); lost {
		d.last = DataLoss{At: o.At, Keys: keys}
	}
	if lost || d.absent {
		d.emptied = m.Info.Origin.RunID
	}
	d.master, d.seenAt, d.holders, d.absent = m.Info, o.At, nil, false
	for i := range o.Members {
		if other := &o.Members[i]; other.Answers() {
			d.holders = append(d.holders, other.Info.Origin.RunID)
		}
	}
	return lost
}

// lostBackup reports whether a master has restarted empty, although the cluster has had data.
// Writers may have added keys since, but only the owner adds a stamp.
func lostBackup(c *wire.Cluster, master *Member, formerKeys int64) bool {
	lostKeys := formerKeys > 0 && master.Info.Keys == 0
	return master.stamp.Number == 0 && (lostKeys || newest.RecordOf(c).ExpectsStamp())
}

// workingMaster returns the master on which the Sentinels agree, or nil if none answers as one.
func workingMaster(c *wire.Cluster, o *Observation) *Member {
	name, agreed := o.agreed(c.Quorum)
	m := o.memberAt(name)
	if o.Err != nil || !agreed || m == nil || !m.Answers() || m.Info.Role != wire.RoleMaster {
		return nil
	}
	return m
}

// observeAbsence reports whether a node-bound cluster that was in use is newly found to be
// missing on this node. The next action creates it empty, whether or not it has backup.
func (d *lossDetector) observeAbsence(in *Input, self wire.NodeName) bool {
	if in.Seen.Err != nil || in.Seen.Exists || in.Cluster.Status.Phase == wire.PhaseCreating || d.absent {
		return false
	}
	d.absent, d.last = true, DataLoss{At: in.Seen.At, Keys: -1, Recreated: true}
	for _, member := range in.Stored {
		if member.Node != self && !in.Cluster.AcrossNodes {
			d.last.From = member.Node
		}
	}
	return true
}

// lostBy reports whether the present master cannot have the data of the former one.
func (d *lossDetector) lostBy(master Origin, now time.Time) (keys int64, lost bool) {
	const slack = 5 * time.Second // Uptime is rounded, and was read later than the timestamp now
	if d.holders == nil {         // the agent restarted too, or is a new owner
		return -1, !d.downSince.IsZero() && master.Uptime <= now.Sub(d.downSince)+slack
	}

	// A member that ran beside the former master has not restarted, even if a split hid it.
	if master.Uptime-slack > now.Sub(d.seenAt) {
		return 0, false
	}

	history := d.master.Origin.ReplID
	return d.master.Keys, !slices.Contains(d.holders, master.RunID) && history != master.ReplID && history != master.FormerReplID
}

// DataLoss returns the cluster's latest loss that this agent has seen.
func (r *Record) DataLoss() (DataLoss, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loss.last, !r.loss.last.At.IsZero()
}

// reportLoss adds the latest loss to a status.
func (w *worker) reportLoss(s *wire.ClusterStatus) {
	s.DownAtDrain = false // detectDataLoss has seen it

	if loss, ok := w.cfg.Record.DataLoss(); ok {
		loss.At = loss.At.UTC().Truncate(time.Second) // equal to its stored form
		s.DataLoss = loss
	}
}

func (w *worker) detectDataLoss(in *Input) {
	r := w.cfg.Record
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.loss.last.At.IsZero() {
		r.loss.last = in.Cluster.Status.DataLoss // seen before this agent started, or by another owner
	}
	if (w.cfg.Driver.NodeBound() || len(in.Cluster.Placement) > 0) && r.loss.observeAbsence(in, w.cfg.Node) {
		w.cfg.Logger.Warn("the cluster is recreated empty, because its data is not on this node", "cluster", w.cfg.Cluster, "former_node", r.loss.last.From)
	}

	restarted := r.loss.observe(&in.Cluster, &in.Seen)
	r.stamper.emptied = r.loss.emptied
	outages := cmp.Or(w.cfg.Outages, &placement.Outages{})
	outages.Observe(w.cfg.Store.View(), placement.Round{
		Cluster: &in.Cluster, NodeBound: w.cfg.Driver.NodeBound(),
		HasMaster: workingMaster(&in.Cluster, &in.Seen) != nil, Loss: r.loss.last, Restarted: restarted,
	})

	r.loss.last.Planned = outages.Planned(w.cfg.Cluster, r.loss.last)
	if restarted && r.loss.last.Planned {
		w.cfg.Logger.Info("the cluster restarted empty after its node was drained", "cluster", w.cfg.Cluster)
	} else if restarted {
		w.cfg.Logger.Warn("the cluster restarted empty: all members were down at once, and none had a backup", "cluster", w.cfg.Cluster)
	}
}
