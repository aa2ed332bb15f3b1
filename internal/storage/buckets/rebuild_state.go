package buckets

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/atomicfile"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/sqlstore"
)

// rebuildFile has the report of the last rebuild. That names bodies, so it must not be in Raft, which
// every token can read.
const rebuildFile = "rebuild.json"

// rebuildState is the content of rebuildFile.
type rebuildState struct {
	// IsComplete says that at most the stamp of the new database is missing.
	IsComplete bool `json:"complete"`
	wire.BucketRebuild
}

// IsBeingRebuilt reports whether a bucket is between the request for its rebuild and its first ready status.
func IsBeingRebuilt(p *wire.PersistentInstance) bool {
	return p.Status.Adoption == wire.AdoptionRebuild || p.Status.Adoption == wire.AdoptionRebuilding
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
	if err := d.checkOwner(); err != nil {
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
	return d.writeRebuild(rebuildState{BucketRebuild: wire.BucketRebuild{FormerDatabase: formerDatabase}})
}

// CompleteRebuild follows BeginRebuild. It is like Rebuild, but keeps the report for LastRebuild, and
// succeeds if an earlier call has finished.
func (d *Dir) CompleteRebuild(ctx context.Context, p *wire.PersistentInstance, at sqlstore.Server, progress func(records int64)) error {
	before := d.readRebuild()

	var isStamped bool
	err := withTables(ctx, p, at, func(_ bodies.Tables, found bodies.Contents) error {
		isStamped = found.Claim == bodies.Own
		return nil
	})
	if err != nil || (isStamped && before.IsComplete) {
		return err
	}

	return Rebuild(ctx, p, d, at, progress, func(report wire.BucketRebuild) error {
		report.FormerDatabase = before.FormerDatabase
		return d.writeRebuild(rebuildState{IsComplete: true, BucketRebuild: report})
	})
}
