package health

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/freespace"
)

// Describe sends nothing, because the set of gauges varies.
func (*Parts) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (n *Parts) Collect(ch chan<- prometheus.Metric) {
	out := gauges(ch)
	out.set("framedb_ready", "1 once the agent has joined the deployment and serves requests.", oneIf(n.Ready() == nil))
	if disk, _ := freespace.Of(n.Config.DataDir); disk.Size > 0 {
		out.set("framedb_disk_free_bytes", "Available space on the data directory's file system.", float64(disk.Free))
		out.set("framedb_disk_size_bytes", "Size of the data directory's file system.", float64(disk.Size))
	}
	n.Disks.collect(out)
	n.collectAgents(out)
	n.collectFrameDBs(out)
	n.collectInputs(out)
}

func (n *Parts) collectAgents(out gauges) {
	var missing, voters, leaders, writable float64
	for _, m := range n.Members() {
		missing += oneIf(!m.Alive)
		voters += oneIf(m.Voter && m.Alive)
		leaders += oneIf(m.Leader)
		writable += oneIf(m.Name == n.Node && m.Voter && !DiskFull(n.Config.DataDir, n.Store))
	}
	out.set("framedb_agents_missing", "Agents of the deployment that are dead.", missing)
	out.set("framedb_raft_voters_alive", "Voters that are alive.", voters)
	out.set("framedb_raft_has_leader", "1 while this agent knows a leader.", leaders)
	out.set("framedb_raft_voter_writable", "1 if this agent votes and its disk has space.", writable)
}

func (n *Parts) collectFrameDBs(out gauges) {
	var clusters, members, storage, backups, copies float64
	view := n.Store.View()
	for _, c := range view.Clusters() {
		clusters += oneIf(c.Status.Phase == wire.PhaseDegraded)
		if c.Status.Phase != wire.PhaseRemoving {
			members += float64(max(0, c.Replicas-c.Status.ReadyMembers))
		}
	}
	for _, p := range view.PersistentInstances() {
		storage += oneIf(p.Status.Phase == wire.PhaseDegraded)
		backups += oneIf(p.Status.BackupReason != "")
		if p.Layout().HasCopies && p.Status.Phase != wire.PhaseRemoving {
			copies += float64(p.Copies - p.Status.CompleteCopies)
		}
	}
	out.set("framedb_clusters_degraded", "Degraded clusters in the deployment.", clusters)
	out.set("framedb_cluster_members_missing", "Redis members in the deployment that are not ready.", members)
	out.set("framedb_storage_degraded", "Degraded persistent instances in the deployment.", storage)
	out.set("framedb_storage_copies_missing", "Copies of persistent instances in the deployment that are not complete.", copies)
	out.set("framedb_storage_backups_failing", "Persistent instances whose latest scheduled backup failed or is incomplete.", backups)
	lost := prometheus.NewDesc("framedb_cluster_data_lost_timestamp_seconds", "When a cluster of this agent last restarted or was recreated empty.", []string{"cluster"}, nil)
	planned := prometheus.NewDesc("framedb_cluster_data_loss_planned", "1 if the cluster was drained when it last restarted empty.", []string{"cluster"}, nil)
	for name, loss := range n.Actors.DataLosses() {
		out <- prometheus.MustNewConstMetric(planned, prometheus.GaugeValue, oneIf(n.Outages.Planned(name, loss)), string(name))
		out <- prometheus.MustNewConstMetric(lost, prometheus.GaugeValue, float64(loss.At.Unix()), string(name))
	}

	partial := prometheus.NewDesc("framedb_cluster_partial_loss_timestamp_seconds", "When a cluster of this agent last went on with data that may lack writes.", []string{"cluster"}, nil)
	for _, c := range n.Store.View().ClustersOwnedBy(n.Node) {
		if at := c.Status.PartialLoss.At; !at.IsZero() {
			out <- prometheus.MustNewConstMetric(partial, prometheus.GaugeValue, float64(at.Unix()), string(c.Name))
		}
	}
}

func (n *Parts) collectInputs(out gauges) {
	var failing, skipped, refused float64
	for _, in := range n.Inputs() {
		if in.Camera != nil {
			continue
		}
		failing += oneIf(in.Trouble != "")
		refused += float64(in.Refused)
		for _, s := range in.SkippedFiles() {
			skipped += float64(s.Files)
		}
	}
	out.set("framedb_ingest_inputs_failing", "Watched directories and queues that cannot be read.", failing)
	out.set("framedb_ingest_skipped_files", "Files in watched directories that are skipped.", skipped)
	out.set("framedb_ingest_dead_letters", "Files and queue elements that the running inputs have dead-lettered.", refused)
}

type gauges chan<- prometheus.Metric

func (g gauges) set(name, help string, value float64) {
	g <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), prometheus.GaugeValue, value)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
