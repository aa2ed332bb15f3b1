package memory

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
)

// backupInfo is what INFO says about a member's append-only files.
type backupInfo struct {
	// rewriting is true while Redis writes a new file, or waits to begin one.
	rewriting bool
	// failing says that the last attempt has failed, and Redis has to repeat it.
	failing bool
	// fullCopies counts the full copies that the member has served.
	fullCopies int64
}

// backupTracker finds the members that have not finished their first append-only file since backup
// was enabled, or since their last full copy. INFO shows such a file like a routine rewrite, so
// only earlier observations can tell the two apart.
type backupTracker struct {
	finished   map[string]bool // by run ID; nil before the first observation
	fullCopies int64
}

// mark sets Member.lacksBackup.
func (t *backupTracker) mark(c *wire.Cluster, o *Observation) {
	if o.Err != nil {
		return
	}

	var fullCopies int64
	for i := range o.Members {
		fullCopies += o.Members[i].Info.backup.fullCopies
	}
	// A new owner believes its predecessor's report.
	wasReady := t.finished == nil && c.Status.Phase == wire.PhaseReady && c.Status.ObservedGeneration == c.Generation

	finished := map[string]bool{}
	for i := range o.Members {
		m := &o.Members[i]
		if !m.Answers() {
			continue
		}

		mayHaveCopied := m.Info.Role == wire.RoleReplica && fullCopies != t.fullCopies
		hadFile := wasReady || (t.finished[m.Info.Origin.RunID] && !mayHaveCopied)
		hasFile := m.Info.Settings.AppendOnly && !m.Info.backup.failing && (hadFile || !m.Info.backup.rewriting)

		finished[m.Info.Origin.RunID] = hasFile && !m.Info.Syncing
		m.lacksBackup = c.Backup && !hasFile && !m.Info.Syncing
	}
	t.finished, t.fullCopies = finished, fullCopies
}

// backupProblems covers the members whose backup does not exist yet.
func (p *planner) backupProblems() []string {
	var all []string
	for i := range p.Seen.Members {
		if m := &p.Seen.Members[i]; m.lacksBackup && !p.isSurplus(m) {
			all = append(all, fmt.Sprintf("member %s has not finished its first backup: if this lasts, free some space for its directory, or see its log", m.ID))
		}
	}
	return all
}
