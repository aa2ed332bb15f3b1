package sqlitedriver

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
)

// Findings names the databases of this node's buckets that are damaged, or that other nodes cannot reach.
func (d *Driver) Findings(instances []*wire.PersistentInstance) (list []wire.Finding) {
	for _, p := range instances {
		if p.Status.Engine == wire.EngineSQLite && p.Bodies != nil && p.Bodies.Node == d.cfg.Node {
			list = append(list, d.folderOf(p.ID, p.Bodies.Identity).findings()...)
		}
	}
	return list
}

func (f *folder) findings() (list []wire.Finding) {
	node := f.d.cfg.Node
	add := func(what, remedy, command string) {
		list = append(list, wire.Finding{
			Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: node, Storage: f.id, What: what, Remedy: remedy, Command: command,
		})
	}

	if f.d.cfg.Files.Damage(f.file()) != nil {
		add(fmt.Sprintf("the database of bucket %s is damaged, so some of its objects cannot be read", f.id),
			fmt.Sprintf("Get or back up what can be read. Then stop the agent and put back a copy of %s. Without a copy, "+
				"run framedb bucket adopt %s --node %s --rebuild, which loses the objects and results up to 128 KiB, and restore a backup.", f.path, f.id, node),
			"framedb backup list "+string(f.id))
	}

	// A status must not wait for a database that is starting or stopping.
	if !f.d.cfg.IsShared() || !f.mu.TryLock() {
		return list
	}
	defer f.mu.Unlock()

	if o := f.obstacleLocked(); o != nil && f.d.cfg.Files.IsOpen(f.file()) {
		add(fmt.Sprintf("bucket %s is in SQLite, so only the agent on node %s serves it: %s", f.id, node, o.reason), o.remedy, o.command)
	}
	return list
}
