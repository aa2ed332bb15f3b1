package findings

import (
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/samedb"
)

// sharedDatabases finds instances that use one external database. The findings are notices,
// because a user may share a database on purpose.
func sharedDatabases(s *wire.Status) (list []wire.Finding) {
	for i, p := range s.Storage {
		if p.External == nil {
			continue
		}
		first := slices.IndexFunc(s.Storage[:i], func(other wire.PersistentInstance) bool {
			return samedb.Is(p.External, other.External)
		})
		if first < 0 {
			continue
		}

		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Notice: true, Storage: p.ID,
			What: fmt.Sprintf("the instances %s and %s share the database %s on %s, so they overwrite and delete each other's objects",
				s.Storage[first].ID, p.ID, p.External.Database, p.External.Address),
			Remedy:  "Unless you want that, create an instance with its own --external-database, and copy the objects that belong there.",
			Command: naming.Command(&p, "info")})
	}
	return list
}
