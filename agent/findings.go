package agent

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/actors"
	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/instance"
	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/agent/internal/damage"
	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/agent/internal/sqlitedriver"
	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/crashlog"
	"github.com/framedb/framedb/internal/disk/freespace"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/fleet/placement"
	"github.com/framedb/framedb/internal/storage/pool"
	"github.com/framedb/framedb/internal/text/shell"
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

// registry has the functions that report what only this agent can see. They must not block, and must be
// safe for concurrent use.
type registry struct{ reporters []func() []wire.Finding }

// register adds reporters. All calls must precede the first call of Findings.
func (r *registry) register(reporters ...func() []wire.Finding) {
	r.reporters = append(r.reporters, reporters...)
}

// findings asks the reporters in the order of their registration.
func (r *registry) findings() (list []wire.Finding) {
	for _, report := range r.reporters {
		list = append(list, report()...)
	}
	return list
}

// nodeHealth derives findings from the agent's running parts. It is also the prometheus.Collector of the gauges
// behind deploy/grafana/alerts.yaml. Neither sends requests.
type nodeHealth struct {
	node     wire.NodeName
	cfg      *config.Config
	dir      *datadir.Dir
	store    *raftstore.Store
	gossip   *cluster.Cluster
	driver   deploy.Driver
	objects  *pool.Pool
	damaged  *damage.Objects
	sqlite   *sqlitedriver.Driver
	actors   *actors.Actors
	outages  *placement.Outages
	crashes  *crashlog.Log
	ingest   *ingest.Service
	pixels   *rawPixels
	disks    *otherDisks
	certs    *certs.Certs // nil without TLS
	redisTLS *deploy.TLS  // nil without TLS

	ready          func() error
	members        func() []wire.Member
	servers        func() []wire.RaftServer
	inputs         func() []wire.IngestInput
	ingestProblems func() []string

	mappings mappingCheck
}

// machineFindings reports the node's disk and network. Disk findings come first,
// because a full disk causes most of the other problems.
func (n *nodeHealth) machineFindings() []wire.Finding {
	return slices.Concat(n.diskFindings(), n.addressFindings(), n.raftFindings(), missedByGossip(n.node, n.gossip.Members(), n.servers()))
}

// dataFindings reports data that is lost, set aside or unusable.
func (n *nodeHealth) dataFindings() []wire.Finding {
	view, now := n.store.View(), time.Now()
	return slices.Concat(lossFindings(n.node, n.actors.DataLosses(), n.outages, now), partialLossFindings(view.ClustersOwnedBy(n.node), now),
		setAsideFindings(n.node, n.dir.Join("")), n.mappings.findings(view, n.node))
}

// workFindings reports what hinders the node's clusters, cameras and other inputs.
func (n *nodeHealth) workFindings() []wire.Finding {
	view, inputs, now := n.store.View(), n.inputs(), time.Now()
	list := slices.Concat(maxMemoryFindings(view, n.node), overcommitFindings(view, n.node, n.driver), n.deadLetterFindings(),
		skippedSettingFindings(n.actors.SkippedSettings()), crashFindings(n.node, n.crashes.Recent()),
		cameraFindings(inputs), n.pixels.rawPixelFindings(view, inputs, now), strandedCameraFindings(n.strandedCameras()))

	if n.certs != nil {
		list = slices.Concat(list, certificateFindings(n.node, n.certs.Expires(), now), n.redisCertificateFindings(now))
	}
	for _, problem := range n.ingestProblems() {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Ingest, Node: n.node, What: problem,
			Remedy: "Remove the cause. The agent retries by itself.", Command: "framedb ingest status"})
	}
	return list
}

func (n *nodeHealth) deadLetterFindings() []wire.Finding {
	dir, frames := n.ingest.DeadLetters()
	if frames == 0 {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Ingest, Node: n.node,
		What: fmt.Sprintf("node %s could not store %s: each is too large for its cluster's max_memory, or its key is taken in the new target",
			n.node, findings.Count(frames, "acknowledged frame")),
		Remedy:  "The dead-letter directory has their data. Send again what is still needed, and delete that directory.",
		Command: shell.Join("ls", "-R", dir)}}
}

// diskFull reports whether the disk is full. It checks the free space as well as failed
// writes, because writes to Raft's preallocated log can still succeed on a full disk.
func diskFull(dataDir string, store *raftstore.Store) bool {
	disk, _ := freespace.Of(dataDir)
	return disk.Free < diskFullBelow || store.DiskFull() != nil
}

func (n *nodeHealth) diskFindings() []wire.Finding {
	f := wire.Finding{Check: findings.Disk, Node: n.node, Remedy: "Free some space on that file system, or raise the quota.", Command: shell.Join("df", "-h", n.cfg.DataDir)}
	switch disk, _ := freespace.Of(n.cfg.DataDir); {
	case diskFull(n.cfg.DataDir, n.store):
		f.Grade, f.What = wire.GradeWrong, fmt.Sprintf("the disk of node %s is full: no space is left in %s", n.node, n.cfg.DataDir)
	case disk.Free < min(diskLowBelow, disk.Size/100*diskLowPercent):
		f.Grade, f.Notice, f.What = wire.GradeWarning, true, fmt.Sprintf("node %s has only %d MiB left in %s", n.node, disk.Free>>20, n.cfg.DataDir)
	default:
		return nil
	}
	return []wire.Finding{f}
}

// addressFindings reports that the node has lost the address on which the agent and its
// servers listen.
func (n *nodeHealth) addressFindings() []wire.Finding {
	if n.driver.Name() == config.KubernetesDriver || !process.AddressGone(n.cfg.Advertise) {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Members, Node: n.node,
		What:    fmt.Sprintf("node %s no longer has its address %s, so nothing can reach its agent and its clusters", n.node, n.cfg.Advertise),
		Remedy:  "Restore the address. Or put the new one in advertise, if that is set, and restart the agent: the clusters move there with their frames.",
		Command: "systemctl restart framedb"}}
}

// connectionFindings reports the databases that have refused this agent a connection.
func (n *nodeHealth) connectionFindings() (list []wire.Finding) {
	for _, id := range n.objects.Refusing() {
		if _, exists := n.store.View().Persistent(id); !exists {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: n.node, Storage: id,
			What:    fmt.Sprintf("persistent instance %s has recently refused node %s: too many connections", id, n.node),
			Remedy:  "Raise the database's max_connections to eight for each agent and program, and max_prepared_stmt_count to 50 for each connection.",
			Command: "framedb storage info " + string(id)})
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

func (n *nodeHealth) raftFindings() (list []wire.Finding) {
	conflicts := n.store.Rivals()
	if err := n.store.Problem(); err != nil {
		conflicts = append(conflicts, fmt.Sprintf("node %s: %s", n.node, wire.AsError(err).Message))
	}
	for _, conflict := range conflicts {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, What: conflict,
			Remedy: "Keep the old data directory until the agent has joined again.", Command: "framedb raft status"})
	}

	if reached, registered := n.store.Reach(); 2*reached < registered {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: n.node, Command: "framedb node list",
			What:   fmt.Sprintf("the leader %s reaches only %d of %d agents, so it takes over no cluster and no camera: the others may still run them", n.node, reached, registered),
			Remedy: "Repair the network, or start the agents that are down. Remove the nodes that are gone for good."})
	}

	lagging := n.store.Lagging()
	for _, name := range slices.Sorted(maps.Keys(lagging)) {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: name, Command: "framedb raft status",
			What:   fmt.Sprintf("agent %s hears the leader %s but is %.0f s behind it, so it serves old mappings", name, n.node, lagging[name].Seconds()),
			Remedy: "Check that large packets pass between the two nodes (MTU), and that the agent's disk works."})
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
			Remedy: "Give all agents the same gossip_key_file and gossip_encryption, and open their gossip port for TCP and UDP."})
	}
	return list
}

func certificateFindings(node wire.NodeName, expires, now time.Time) []wire.Finding {
	return expiryFindings(node, "certificate", "tls_cert_file and tls_key_file", expires, now)
}

func expiryFindings(node wire.NodeName, subject, files string, expires, now time.Time) []wire.Finding {
	if expires.Sub(now) >= renewBefore {
		return nil
	}
	grade, verb := wire.GradeWarning, "expires"
	if now.After(expires) {
		grade, verb = wire.GradeWrong, "expired"
	}
	return []wire.Finding{{Grade: grade, Check: findings.TLS, Node: node,
		What:   fmt.Sprintf("the %s of agent %s %s at %s", subject, node, verb, expires.UTC().Format(time.RFC3339)),
		Remedy: "Replace its " + files + ". The agent reads them again within seconds."}}
}

func lossFindings(node wire.NodeName, losses map[wire.ClusterName]instance.DataLoss, outages *placement.Outages, now time.Time) (list []wire.Finding) {
	for _, name := range slices.Sorted(maps.Keys(losses)) {
		loss := losses[name]
		if now.Sub(loss.At) > lossNoticeFor {
			continue
		}
		f := wire.Finding{Grade: wire.GradeWrong, Check: findings.Frames, Cluster: name,
			What:   fmt.Sprintf("cluster %s restarted empty at %s: all members were down at once, and its frames are lost", name, loss.At.UTC().Format(time.RFC3339)),
			Remedy: "Send again what is still needed. To keep frames across restarts, turn on the cluster's backup; if it is on, check the members' disks. If the node was drained first, this concerns only the frames that stayed behind.", Command: "framedb cluster info " + string(name)}
		if loss.Recreated {
			reason := "its processes and files had vanished"
			if loss.From != "" {
				reason = fmt.Sprintf("its data was on node %s", loss.From)
				f.Remedy = fmt.Sprintf("Send again what is still needed. If node %s returns, look for the data in the folder process/ of its data directory.", loss.From)
			} else {
				f.Remedy = "Send again what is still needed, and check the disk of the node's data directory."
			}
			f.What = fmt.Sprintf("cluster %s was recreated empty on node %s at %s: %s", name, node, loss.At.UTC().Format(time.RFC3339), reason)
		}
		if outages.Planned(name, loss) {
			f.Grade, f.Notice = wire.GradeWarning, true
			f.What = fmt.Sprintf("cluster %s restarted empty at %s, after its node was drained", name, loss.At.UTC().Format(time.RFC3339))
			f.Remedy = "No source or group needed it. Frames and objects that programs read by key may still have been there: send again what is still needed."
		}
		if loss.Keys >= 0 {
			f.What += fmt.Sprintf(" (%s when it was last seen)", findings.Count(int(loss.Keys), "key"))
		}
		if now.Sub(loss.At) > placement.LossProblemFor {
			f.Grade, f.Notice = wire.GradeWarning, true
		}
		list = append(list, f)
	}
	return list
}
