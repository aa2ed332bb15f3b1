package agent

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/actors/instance"
	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/cluster"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/disk/freespace"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/fleet/placement"
	"github.com/framedb/framedb/internal/text/shell"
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

// findings returns the problems that only this agent can see. Disk findings come first,
// because a full disk causes most of the other problems.
func (a *agent) findings() []wire.Finding {
	list := slices.Concat(a.diskFindings(), a.addressFindings(), a.raftFindings(), missedByGossip(a.node, a.gossip.Members(), a.servers()), a.securityFindings())
	list = slices.Concat(list, a.space.findings(), a.recorder.Findings(), a.connectionFindings(), a.damageFindings())
	list = append(list, lossFindings(a.node, a.actors.DataLosses(), &a.outages, time.Now())...)
	list = append(list, partialLossFindings(a.store.View().ClustersOwnedBy(a.node), time.Now())...)
	list = append(list, setAsideFindings(a.node, a.dir.Join(""))...)
	list = append(list, a.mappings.findings(a.store.View(), a.node)...)
	list = append(list, clockFindings(a.node, a.clocks.Doubts())...)
	list = append(list, a.mover.Findings()...)
	list = append(list, a.tornBackupFindings()...)
	list = append(list, a.versionFindings()...)
	list = append(list, a.traitFindings()...)
	list = append(list, a.unsaved.findings()...)
	list = append(list, a.disks.findings()...)
	list = append(list, maxMemoryFindings(a.store.View(), a.node)...)
	list = append(list, a.overcommitFindings()...)
	list = append(list, a.deadLetterFindings()...)
	list = append(list, skippedSettingFindings(a.actors.SkippedSettings())...)
	list = append(list, crashFindings(a.node, a.crashes.Recent())...)
	inputs := a.ingest.intake.Inputs()
	list = slices.Concat(list, cameraFindings(inputs), a.rawPixelFindings(a.store.View(), inputs, time.Now()))
	list = append(list, strandedCameraFindings(a.strandedCameras())...)
	if a.certs != nil {
		list = append(list, certificateFindings(a.node, a.certs.Expires(), time.Now())...)
		list = append(list, a.redisCertificateFindings(time.Now())...)
	}
	for _, problem := range a.ingest.degraded() {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Ingest, Node: a.node, What: problem,
			Remedy: "Remove the cause. The agent retries by itself.", Command: "framedb ingest status"})
	}
	return list
}

func (a *agent) deadLetterFindings() []wire.Finding {
	dir, frames := a.ingest.DeadLetters()
	if frames == 0 {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Ingest, Node: a.node,
		What: fmt.Sprintf("node %s could not store %s: each is too large for its cluster's max_memory, or its key is taken in the new target",
			a.node, findings.Count(frames, "acknowledged frame")),
		Remedy:  "The dead-letter directory has their data. Send again what is still needed, and delete that directory.",
		Command: shell.Join("ls", "-R", dir)}}
}

// diskSpace returns the available and total bytes of the data directory's file system.
func (a *agent) diskSpace() (free, size uint64, known bool) {
	disk, _ := freespace.Of(a.cfg.DataDir)
	return uint64(disk.Free), uint64(disk.Size), disk.Size > 0
}

// diskFull reports whether the disk is full. It checks the free space as well as failed
// writes, because writes to Raft's preallocated log can still succeed on a full disk.
func (a *agent) diskFull() bool {
	free, _, known := a.diskSpace()
	return known && free < diskFullBelow || a.store.DiskFull() != nil
}

func (a *agent) diskFindings() []wire.Finding {
	f := wire.Finding{Check: findings.Disk, Node: a.node, Remedy: "Free some space on that file system, or raise the quota.", Command: shell.Join("df", "-h", a.cfg.DataDir)}
	switch free, size, known := a.diskSpace(); {
	case a.diskFull():
		f.Grade, f.What = wire.GradeWrong, fmt.Sprintf("the disk of node %s is full: no space is left in %s", a.node, a.cfg.DataDir)
	case known && free < min(diskLowBelow, size/100*diskLowPercent):
		f.Grade, f.Notice, f.What = wire.GradeWarning, true, fmt.Sprintf("node %s has only %d MiB left in %s", a.node, free>>20, a.cfg.DataDir)
	default:
		return nil
	}
	return []wire.Finding{f}
}

// addressFindings reports that the node has lost the address on which the agent and its
// servers listen.
func (a *agent) addressFindings() []wire.Finding {
	if a.driver.Name() == config.KubernetesDriver || !process.AddressGone(a.cfg.Advertise) {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWrong, Check: findings.Members, Node: a.node,
		What:    fmt.Sprintf("node %s no longer has its address %s, so nothing can reach its agent and its clusters", a.node, a.cfg.Advertise),
		Remedy:  "Restore the address. Or put the new one in advertise, if that is set, and restart the agent: the clusters move there with their frames.",
		Command: "systemctl restart framedb"}}
}

// connectionFindings reports the databases that have refused this agent a connection.
func (a *agent) connectionFindings() (list []wire.Finding) {
	for _, id := range a.objects.Refusing() {
		if _, exists := a.store.View().Persistent(id); !exists {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: a.node, Storage: id,
			What:    fmt.Sprintf("persistent instance %s has recently refused node %s: too many connections", id, a.node),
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

func (a *agent) raftFindings() (list []wire.Finding) {
	conflicts := a.store.Rivals()
	if err := a.store.Problem(); err != nil {
		conflicts = append(conflicts, fmt.Sprintf("node %s: %s", a.node, wire.AsError(err).Message))
	}
	for _, conflict := range conflicts {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, What: conflict,
			Remedy: "Keep the old data directory until the agent has joined again.", Command: "framedb raft status"})
	}

	if reached, registered := a.store.Reach(); 2*reached < registered {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: a.node, Command: "framedb node list",
			What:   fmt.Sprintf("the leader %s reaches only %d of %d agents, so it takes over no cluster and no camera: the others may still run them", a.node, reached, registered),
			Remedy: "Repair the network, or start the agents that are down. Remove the nodes that are gone for good."})
	}

	lagging := a.store.Lagging()
	for _, name := range slices.Sorted(maps.Keys(lagging)) {
		list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: findings.Raft, Node: name, Command: "framedb raft status",
			What:   fmt.Sprintf("agent %s hears the leader %s but is %.0f s behind it, so it serves old mappings", name, a.node, lagging[name].Seconds()),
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
