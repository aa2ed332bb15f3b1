// Package health has the monitors of an agent, and the findings and gauges that only this agent can report.
// The agent runs their loops, and adds their findings to a Registry.
package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/agent/health/damage"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/deploy/sqlite"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/internal/routing/pool"
	"github.com/framedb/framedb/raftstore"
)

const (
	// A disk is full if fewer than diskFullBelow bytes are free. It is low if the free space
	// is below both diskLowBelow bytes and diskLowPercent of its size.
	diskFullBelow  = 1 << 20
	diskLowBelow   = 1 << 30
	diskLowPercent = 5
	// A data loss is reported as a problem for placement.LossProblemFor, and then as a notice
	// until it is older than lossNoticeFor.
	lossNoticeFor = 24 * time.Hour
	// renewBefore is how long before its expiry a certificate is reported.
	renewBefore = 7 * 24 * time.Hour
)

// Registry has the functions that report what only this agent can see. They must not block, and must be
// safe for concurrent use.
type Registry struct{ reporters []func() []wire.Finding }

// Register adds reporters. All calls must precede the first call of Findings.
func (r *Registry) Register(reporters ...func() []wire.Finding) {
	r.reporters = append(r.reporters, reporters...)
}

// Findings asks the reporters in the order of their registration.
func (r *Registry) Findings() (list []wire.Finding) {
	for _, report := range r.reporters {
		list = append(list, report()...)
	}
	return list
}

// Parts derives findings from the agent's running parts. It is also the prometheus.Collector of the gauges
// behind deploy/grafana/alerts.yaml. Neither sends requests.
type Parts struct {
	Node     wire.NodeName
	Config   *config.Config
	Dir      *datadir.Dir
	Store    *raftstore.Store
	Gossip   *cluster.Cluster
	Driver   deploy.Driver
	Objects  *pool.Pool
	Damaged  *damage.Objects
	Backups  BackupTargets
	SQLite   *sqlite.Driver
	Actors   *actors.Actors
	Outages  *placement.Outages
	Crashes  *crashlog.Log
	Ingest   *ingest.Service
	Disks    *OtherDisks
	Repairs  *Repairs
	Certs    *certs.Certs // nil without TLS
	RedisTLS *deploy.TLS  // nil without TLS

	Ready          func() error
	Members        func() []wire.Member
	Servers        func() []wire.RaftServer
	Inputs         func() []wire.IngestInput
	IngestProblems func() []string

	mappings mappingCheck
}

// MachineFindings reports the node's disk and network. Disk findings come first,
// because a full disk causes most of the other problems.
func (n *Parts) MachineFindings() []wire.Finding {
	return slices.Concat(n.diskFindings(), n.addressFindings(), n.raftFindings(), missedByGossip(n.Node, n.Gossip.Members(), n.Servers()))
}

// DataFindings reports data that is lost, set aside or unusable.
func (n *Parts) DataFindings() []wire.Finding {
	view, now := n.Store.View(), time.Now()
	return slices.Concat(lossFindings(n.Node, n.Actors.DataLosses(), n.Outages, now), partialLossFindings(view.ClustersOwnedBy(n.Node), now),
		setAsideFindings(n.Node, n.Dir.Join("")), n.mappings.findings(view, n.Node), n.Repairs.findings(view.StorageOwnedBy(n.Node)))
}

// WorkFindings reports what hinders the node's clusters.
func (n *Parts) WorkFindings() []wire.Finding {
	view := n.Store.View()
	return slices.Concat(MaxMemoryFindings(view, n.Node), OvercommitFindings(view, n.Node, n.Driver), n.deadLetterFindings(),
		skippedSettingFindings(n.Actors.SkippedSettings()), crashFindings(n.Node, n.Crashes.Recent()))
}

// CertificateFindings reports the certificates that expire soon.
func (n *Parts) CertificateFindings() []wire.Finding {
	if n.Certs == nil {
		return nil
	}

	now := time.Now()
	return slices.Concat(certificateFindings(n.Node, n.Certs.Expires(), now), n.redisCertificateFindings(now))
}

// IngestFindings reports the sources whose frames cannot be fetched or stored.
func (n *Parts) IngestFindings() (list []wire.Finding) {
	for _, problem := range n.IngestProblems() {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Ingest, Node: n.Node, What: problem,
			Remedy: "Remove the cause. The agent retries by itself.", Command: "framedb ingest status"})
	}
	return list
}

func (n *Parts) deadLetterFindings() []wire.Finding {
	dir, frames := n.Ingest.DeadLetters()
	if frames == 0 {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Ingest, Node: n.Node,
		What: fmt.Sprintf("node %s could not store %s: each is too large for its cluster's max_memory, or a new target has refused it",
			n.Node, findings.Count(frames, "acknowledged frame")),
		Remedy:  "The dead-letter directory has their data. Send again what is still needed, and delete that directory.",
		Command: shell.Join("ls", "-R", dir)}}
}

// DiskFull reports whether the disk is full. It checks the free space as well as failed
// writes, because writes to Raft's preallocated log can still succeed on a full disk.
func DiskFull(dataDir string, store *raftstore.Store) bool {
	disk, _ := freespace.Of(dataDir)
	return disk.Free < diskFullBelow || store.DiskFull() != nil
}

func (n *Parts) diskFindings() []wire.Finding {
	f := wire.Finding{Check: findings.Disk, Node: n.Node, Remedy: "Free some space on that file system, or raise the quota.", Command: shell.Join("df", "-h", n.Config.DataDir)}
	switch disk, _ := freespace.Of(n.Config.DataDir); {
	case DiskFull(n.Config.DataDir, n.Store):
		f.Grade, f.What = wire.GradeWrong, fmt.Sprintf("the disk of node %s is full: no space is left in %s", n.Node, n.Config.DataDir)
	case disk.Free < min(diskLowBelow, disk.Size/100*diskLowPercent):
		f.Grade, f.Notice, f.What = wire.GradeWarning, true, fmt.Sprintf("node %s has only %d MiB left in %s", n.Node, disk.Free>>20, n.Config.DataDir)
	default:
		return nil
	}
	return []wire.Finding{f}
}

// addressFindings reports that the node has lost the address on which the agent and its
// servers listen.
func (n *Parts) addressFindings() []wire.Finding {
	if n.Driver.Name() == config.KubernetesDriver || !process.AddressGone(n.Config.Advertise) {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Members, Node: n.Node,
		What:    fmt.Sprintf("node %s no longer has its address %s, so nothing can reach its agent and its clusters", n.Node, n.Config.Advertise),
		Remedy:  "Restore the address. Or put the new one in advertise, if that is set, and restart the agent: the clusters move there with their frames.",
		Command: "systemctl restart framedb"}}
}

// ConnectionFindings reports the databases that have refused this agent a connection.
func (n *Parts) ConnectionFindings() (list []wire.Finding) {
	for _, id := range n.Objects.Refusing() {
		p, exists := n.Store.View().Persistent(id)
		if !exists {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: n.Node, Storage: id,
			What:    fmt.Sprintf("%s has recently refused node %s: too many connections", naming.Instance(p), n.Node),
			Remedy:  "Raise the database's max_connections to eight for each agent and program, and max_prepared_stmt_count to 50 for each connection.",
			Command: naming.Command(p, "info")})
	}
	return list
}

func skippedSettingFindings(skipped map[wire.ClusterName][]string) (list []wire.Finding) {
	for _, name := range slices.Sorted(maps.Keys(skipped)) {
		for _, setting := range skipped[name] {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.FrameDBs, Notice: true, Cluster: name,
				What:   fmt.Sprintf("the setting %s of cluster %s has no effect, because its server lacks that parameter", setting, name),
				Remedy: "Remove the setting.", Command: fmt.Sprintf("framedb cluster update %s --unset %s", name, setting)})
		}
	}
	return list
}

func (n *Parts) raftFindings() (list []wire.Finding) {
	conflicts := n.Store.Rivals()
	if err := n.Store.Problem(); err != nil {
		conflicts = append(conflicts, fmt.Sprintf("node %s: %s", n.Node, wire.AsError(err).Message))
	}
	for _, conflict := range conflicts {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, What: conflict,
			Remedy: "Keep the old data directory until the agent has joined again.", Command: "framedb raft status"})
	}

	if reached, registered := n.Store.Reach(); 2*reached < registered {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: n.Node, Command: "framedb node list",
			What:   fmt.Sprintf("the leader %s reaches only %d of %d agents, so it takes over no cluster and no camera: the others may still run them", n.Node, reached, registered),
			Remedy: "Repair the network, or start the agents that are down. Remove the nodes that are gone for good."})
	}

	lagging := n.Store.Lagging()
	for _, name := range slices.Sorted(maps.Keys(lagging)) {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: name, Command: "framedb raft status",
			What:   fmt.Sprintf("agent %s serves old mappings: it hears the leader %s but is %.0f s behind it", name, n.Node, lagging[name].Seconds()),
			Remedy: "Check that large packets pass between the two nodes (MTU), and that the agent's disk works."})
	}

	unreached := n.Store.Unreached()
	for _, name := range slices.Sorted(maps.Keys(unreached)) {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: name, Command: "framedb raft status",
			What:   fmt.Sprintf("agent %s serves old mappings: the leader %s has not reached its Raft port for %.0f s", name, n.Node, unreached[name].Seconds()),
			Remedy: "Open Raft's port between the two nodes, and check that large packets pass (MTU)."})
	}
	return list
}

// missedByGossip finds agents that Raft reaches although gossip considers them dead. An agent that
// misses all others, and more than one, names itself, as they do.
func missedByGossip(self wire.NodeName, members []cluster.Member, servers []wire.RaftServer) (list []wire.Finding) {
	var missed []wire.NodeName
	for _, m := range members {
		reached := slices.ContainsFunc(servers, func(s wire.RaftServer) bool { return s.Name == m.Name && s.Alive })
		if reached && !m.Alive {
			missed = append(missed, m.Name)
		}
	}

	isAlone := !slices.ContainsFunc(members, func(m cluster.Member) bool { return m.Alive && m.Name != self })
	if isAlone && len(missed) > 1 {
		missed = []wire.NodeName{self}
	}

	for _, name := range missed {
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Gossip, Node: name,
			What:   fmt.Sprintf("gossip misses agent %s, which Raft reaches", name),
			Remedy: "Open the gossip port of all agents for TCP and UDP."})
	}
	return list
}

// crashFindings reports the panics that the agent has survived. They are notices: what a
// crashed part leaves undone has its own finding.
func crashFindings(node wire.NodeName, crashes []crashlog.Crash) (list []wire.Finding) {
	for _, c := range crashes[:min(len(crashes), findings.MaxListedSources)] {
		part, outcome := fmt.Sprintf("the %s actor", c.Part), "restarted"
		switch {
		case c.Part == crashlog.Consumer:
			part, outcome = "a consumer's connection", "closed"
		case c.Part == crashlog.SharedMemory:
			part, outcome = "a shared-memory connection", "closed"
		case c.Of != "":
			part += " of " + c.Of
		}
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Crashes, Notice: true, Node: node,
			What: fmt.Sprintf("%s crashed on node %s and was %s (%s, last at %s): %q",
				part, node, outcome, findings.Count(c.Count, "time"), c.At.UTC().Format(time.RFC3339), c.Reason),
			Remedy: `This is a bug in FrameDB. Report it with the stack that follows "crashed" in the agent's log.`})
	}
	return list
}

// DamageFindings leaves each bucket to its owner, which knows the damage from the database.
func (n *Parts) DamageFindings() []wire.Finding {
	unlessBucket := func(id wire.FrameDBID) (*wire.PersistentInstance, bool) {
		p, exists := n.Store.View().Persistent(id)
		return p, exists && !p.Layout().IsBucket()
	}

	list := n.Damaged.Findings(unlessBucket, n.Backups.Targets())
	return append(list, n.SQLite.Findings(n.Store.View().PersistentInstances())...)
}
