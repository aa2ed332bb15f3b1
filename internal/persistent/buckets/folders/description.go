package folders

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
)

const (
	// descriptionFile has what Raft knows of a bucket, so that the folder alone can be adopted.
	descriptionFile = "bucket.json"
	// descriptionFormat changes only if an older agent must not adopt the folder.
	descriptionFormat = 1
	// sqliteFormat is that of a folder in SQLite, in which an agent of data format 7 would find no database.
	sqliteFormat = 2
)

// Description is the content of a folder's descriptionFile. It has no password.
type Description struct {
	Format int              `json:"format"`
	Name   wire.FrameDBID   `json:"name"`
	Spec   wire.StorageSpec `json:"spec"`
	Links  []wire.Link      `json:"links,omitempty"`
	// Claim names the agent that has written the description. An agent of data format 7 leaves it out.
	Claim claim `json:"claim,omitzero"`
}

// DescriptionOf describes a bucket.
func DescriptionOf(p *wire.PersistentInstance) *Description {
	return &Description{Format: descriptionFormat, Name: p.ID, Spec: p.StorageSpec, Links: p.Links}
}

// describe writes the description of a bucket, unless the folder has it already.
func (d *Dir) describe(p *wire.PersistentInstance, by claim) error {
	description := DescriptionOf(p)
	description.Claim = by
	if _, err := os.Stat(filepath.Join(d.path, SQLiteFolder)); err == nil {
		description.Format = sqliteFormat
	}

	text, err := json.MarshalIndent(description, "", "  ")
	if err != nil {
		return err
	}
	text = append(text, '\n')

	path := filepath.Join(d.path, descriptionFile)
	if before, err := os.ReadFile(path); err == nil && bytes.Equal(before, text) {
		return nil
	}
	return d.explain(atomicfile.Write(path, text, 0o600))
}

// readDescription returns nil if the folder has none.
//
// Errors: ErrConflict (it is damaged, or of a later version), ErrUnavailable.
func (d *Dir) readDescription(identity string) (*Description, error) {
	path := filepath.Join(d.path, descriptionFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, d.explain(err)
	}

	var found Description
	err = json.Unmarshal(text, &found)
	if found.Format > sqliteFormat {
		return nil, wire.Errorf(wire.CodeConflict, "%s is from a later version of FrameDB: upgrade the agent on node %s", path, d.node)
	}

	if err == nil {
		err = found.check(d.id, identity)
	}
	if err != nil {
		return nil, wire.Errorf(wire.CodeConflict, "%s on node %s is damaged (%.200s): move it away, and adopt the bucket with --size", path, d.node, err)
	}
	return &found, nil
}

func (d *Description) check(id wire.FrameDBID, identity string) error {
	if d.Name != id || d.Spec.Bodies == nil || d.Spec.Bodies.Identity != identity || d.Spec.Bodies.Store != "" {
		return errors.New("it does not describe this folder")
	}
	return d.Spec.Validate()
}
