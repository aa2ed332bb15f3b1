package sqlite

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// Findings names the databases of this node's buckets that are damaged, or that other nodes cannot reach.
func (d *Driver) Findings(instances []*wire.PersistentInstance) (list []wire.Finding) {
	for _, p := range instances {
		if p.Status.Engine == wire.EngineSQLite && p.Bodies != nil && p.Bodies.Node == d.cfg.Node {
			f := d.folderOf(p.ID, p.Bodies.Identity)
			if d.cfg.Files.Damage(f.file()) != nil {
				list = append(list, findings.DamagedDatabase(p))
			}
			list = append(list, f.findings()...)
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
