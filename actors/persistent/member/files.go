package member

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
)

// keepFiles has a goroutine of its own, because a fetch may take hours.
func (m *member) keepFiles(ctx context.Context) { m.files.Run(ctx, m.bucketToKeep) }

// bucketToKeep returns nil until Galera has run. A single server before it may take puts that know of no member.
func (m *member) bucketToKeep() *wire.PersistentInstance {
	view := m.Store.View()
	row, found := view.Persistent(m.folder.ID)
	if !found || row.Layout().Kind != wire.FilesOnMembers || row.Status.Phase == wire.PhaseRemoving {
		return nil
	}

	stored, err := copies.Load(view, row)
	if err != nil || stored.Record.Identity != m.folder.Identity || stored.Record.Member(m.Node) == nil || stored.Record.UUID == "" {
		return nil
	}
	return row
}

func (m *member) filesReport() copies.Files {
	if m.stored.Row.Layout().Kind != wire.FilesOnMembers {
		return copies.Files{}
	}
	return m.files.Files()
}

// remove deletes the member with its instance. The database comes first, because that of a bucket which was
// just getting its copies runs in the folder.
func (m *member) remove(ctx context.Context) error {
	row := m.stored.Row
	if err := m.Host.Remove(ctx, m.folder); err != nil || row.Layout().Kind != wire.FilesOnMembers || row.Status.KeepData {
		return err
	}
	return m.files.Remove(row)
}
