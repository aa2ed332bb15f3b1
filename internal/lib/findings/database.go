package findings

import (
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// WhatRepairKeeps follows each advice to run RepairCommand.
const WhatRepairKeeps = "It makes a new database from all rows that can be read, the large objects and the backups, and keeps the former one. " +
	"An object or result up to 128 KiB is lost if it cannot be read and no backup has it; the command says what is gone"

// RepairCommand returns the command that replaces the damaged database of a bucket.
func RepairCommand(id wire.FrameDBID) string { return "framedb bucket repair " + string(id) }

// DamagedDatabase returns the finding for a bucket whose database has a damaged page.
func DamagedDatabase(p *wire.PersistentInstance) wire.Finding {
	f := wire.Finding{Grade: wire.GradeWrong, Check: FrameDBs, Node: p.Bodies.Node, Storage: p.ID,
		What:   fmt.Sprintf("the database of bucket %s is damaged, so some of its objects cannot be read", p.ID),
		Remedy: "Check its disk, and repair the bucket. " + WhatRepairKeeps + ".", Command: RepairCommand(p.ID)}

	if p.External != nil || p.Layout().Kind != wire.FilesOnNode {
		f.Remedy = "Repair the database with its own tools, and then check the bucket. " +
			"Or back up what can be read with --skip-damaged, and restore that into a new bucket."
		f.Command = "framedb bucket check " + string(p.ID)
	}
	for _, m := range p.Members {
		if m.Active { // no other member takes queries
			f.Node, f.Remedy = m.Node, "Check its disk, and make that copy again. Then check the bucket."
			f.Command = fmt.Sprintf("framedb bucket move %s --from %s --to %[2]s", p.ID, m.Node)
		}
	}
	return f
}

// AdvisesRepair reports whether a finding has the RepairCommand of its bucket.
func AdvisesRepair(f *wire.Finding) bool {
	return strings.HasPrefix(f.Command+" ", RepairCommand(f.Storage)+" ")
}
