package folders

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

// rebuildFile has the report of the last rebuild. That names bodies, so it must not be in Raft, which
// every token can read.
const rebuildFile = "rebuild.json"

// rebuildState is the content of rebuildFile.
type rebuildState struct {
	// IsComplete says that at most the stamp of the new database is missing.
	IsComplete bool `json:"complete"`
	// IsRestored says that a backup has been restored since.
	IsRestored bool `json:"restored,omitempty"`
	wire.BucketRebuild
}

// readRebuild returns the zero value if the file cannot be read, which only repeats work.
func (d *Dir) readRebuild() (state rebuildState) {
	text, err := os.ReadFile(filepath.Join(d.path, rebuildFile))
	if err != nil || json.Unmarshal(text, &state) != nil {
		return rebuildState{}
	}
	return state
}

func (d *Dir) writeRebuild(state rebuildState) error {
	if err := d.CheckOwner(); err != nil {
		return err
	}

	text, err := json.MarshalIndent(state, "", "  ")
	if err != nil {
		return err
	}
	return d.explain(atomicfile.Write(filepath.Join(d.path, rebuildFile), append(text, '\n'), 0o600))
}

// LastRebuild returns the report of the folder's last rebuild, or nil if that has not ended.
func (d *Dir) LastRebuild() *wire.BucketRebuild {
	state := d.readRebuild()
	if !state.IsComplete {
		return nil
	}
	return &state.BucketRebuild
}

// BeginRebuild notes where the former database is kept. That is "" if there was none, or if an
// interrupted attempt has set it aside.
func (d *Dir) BeginRebuild(formerDatabase string) error {
	if before := d.readRebuild(); formerDatabase == "" && !before.IsComplete {
		formerDatabase = before.FormerDatabase
	}

	d.SetDamaged(false)
	return d.writeRebuild(rebuildState{BucketRebuild: wire.BucketRebuild{FormerDatabase: formerDatabase}})
}

// BegunRebuild returns what BeginRebuild has noted, and whether EndRebuild has followed.
func (d *Dir) BegunRebuild() (formerDatabase string, isComplete bool) {
	state := d.readRebuild()
	return state.FormerDatabase, state.IsComplete
}

// EndRebuild keeps a report for LastRebuild.
func (d *Dir) EndRebuild(report wire.BucketRebuild) error {
	return d.writeRebuild(rebuildState{IsComplete: true, BucketRebuild: report})
}

// restoreDueFor is how long after a rebuild its jobs warn, unless a backup is restored.
const restoreDueFor = 24 * time.Hour

// IsRestoreDue reports whether a recent rebuild on this node has lost objects, and no backup was restored since.
func (s *Service) IsRestoreDue(p *wire.PersistentInstance) bool {
	dir := s.Dir(p)
	if dir == nil {
		return false
	}

	state := dir.readRebuild()
	salvage := state.Salvage
	if salvage == nil || state.IsRestored || time.Since(salvage.Finished) > restoreDueFor {
		return false
	}
	return salvage.Lost+salvage.Bare > 0 || salvage.Incomplete != ""
}

// NoteRestore ends IsRestoreDue. After a failure, the warning only stays longer.
func (s *Service) NoteRestore(p *wire.PersistentInstance) {
	if !s.IsRestoreDue(p) {
		return
	}

	dir := s.Dir(p)
	state := dir.readRebuild()
	state.IsRestored = true
	_ = dir.writeRebuild(state)
}
