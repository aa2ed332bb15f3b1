package health

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/actors/memory"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/routing/placement"
)

func lossFindings(node wire.NodeName, losses map[wire.ClusterName]memory.DataLoss, outages *placement.Outages, now time.Time) (list []wire.Finding) {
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

// partialLossFindings reports the clusters that have recently gone on without some of their writes.
func partialLossFindings(owned []*wire.Cluster, now time.Time) (list []wire.Finding) {
	for _, c := range owned {
		loss := c.Status.PartialLoss
		if now.Sub(loss.At) > lossNoticeFor {
			continue
		}

		f := wire.Finding{
			Grade: wire.GradeWrong, Check: findings.Frames, Cluster: c.Name,
			What:    fmt.Sprintf("cluster %s may have lost writes at %s: %s", c.Name, loss.At.UTC().Format(time.RFC3339), causeOfLoss(loss)),
			Remedy:  "Send the latest frames and objects again, and repeat the latest deletions. This counts as a problem for 15 minutes.",
			Command: "framedb cluster info " + string(c.Name) + " -o json",
		}
		if now.Sub(loss.At) > placement.LossProblemFor {
			f.Grade, f.Notice = wire.GradeWarning, true
		}
		list = append(list, f)
	}
	return list
}

func causeOfLoss(loss wire.PartialLoss) string {
	switch loss.Cause {
	case wire.LossForced:
		return fmt.Sprintf("a forced failover or the removal of a node gave up what %s lacked", loss.Master)
	case wire.LossOutdatedMaster:
		return fmt.Sprintf("a member with older data was master, until the newer backup of %s replaced that data", loss.Master)
	}
	return fmt.Sprintf("no member had the newest data any more, so it went on with what %s had", loss.Master)
}

// setAsideFindings names the data that the process driver has set aside, until an operator deletes it.
// It may be the only copy of writes that this node acknowledged while it was cut off.
func setAsideFindings(node wire.NodeName, dataDir string) (list []wire.Finding) {
	for _, kind := range []struct{ folder, what, remedy string }{
		{datadir.ProcessDir, "frames and objects of a cluster that went on without this node",
			"To read them, start a Redis of your own in the subfolder that has dump.rdb or appendonlydir."},
		{datadir.StorageDir, "the former database of a bucket",
			"To use it again, move it into the bucket's folder, name it database, and adopt the bucket."},
	} {
		parent := filepath.Join(dataDir, kind.folder)
		names, _ := fs.Glob(os.DirFS(parent), ".set-aside-*") // the pattern is valid

		for _, name := range names {
			dir := filepath.Join(parent, name)
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.FrameDBs, Notice: true, Node: node,
				What:    fmt.Sprintf("node %s has set aside %s: %s", node, kind.what, dir),
				Remedy:  kind.remedy + " Delete the directory when nobody needs it.",
				Command: shell.Join("du", "-ah", dir)})
		}
	}
	return list
}

// TornBackupFindings reports each repair of a member's append-only files, until its copy is deleted.
func (n *Parts) TornBackupFindings() (list []wire.Finding) {
	root := n.Dir.Join(datadir.ProcessDir)
	copies, _ := fs.Glob(os.DirFS(root), "[^.]*/*/"+appendonly.CopyPrefix+"*") // the pattern is valid

	for _, name := range copies {
		cluster, _, _ := strings.Cut(name, "/")
		path := filepath.Join(root, name)
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Frames, Notice: true, Node: n.Node, Cluster: wire.ClusterName(cluster),
			What:    fmt.Sprintf("a backup of cluster %s on node %s had a torn end, as after a power cut, which was cut off; the former files are in %s", cluster, n.Node, path),
			Remedy:  "Check whether the last writes before the outage are there. Then delete that copy on its node.",
			Command: shell.Join("rm", "-r", path)})
	}
	return list
}

// Repairs remembers the buckets whose databases do not start, and may be damaged. The zero value is ready for concurrent use.
type Repairs struct{ reasons sync.Map }

// AdviseRepair notes the advice of a bucket's owner. It holds while the bucket's status has that reason.
func (r *Repairs) AdviseRepair(id wire.FrameDBID, reason string) { r.reasons.Store(id, reason) }

// findings has notices, because the status is a finding too. `bucket repair` decides by them.
func (r *Repairs) findings(owned []*wire.PersistentInstance) (list []wire.Finding) {
	for _, p := range owned {
		if reason, _ := r.reasons.Load(p.ID); reason == p.Status.Reason {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.FrameDBs, Notice: true, Node: p.Status.Owner, Storage: p.ID,
				What:   fmt.Sprintf("the database of bucket %s may be damaged", p.ID),
				Remedy: "If it is, and you have no copy of it, repair the bucket.", Command: findings.RepairCommand(p.ID)})
		}
	}
	return list
}
