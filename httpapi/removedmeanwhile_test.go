package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestCreationFailsIfItsInstanceIsRemovedMeanwhile(t *testing.T) {
	t.Parallel()
	a := newAPI(t)
	a.store.applied = func(s *store, cmd state.Command) {
		if created, isCreation := cmd.(state.CreateStorage); isCreation {
			s.must(t, state.RemoveStorage{ID: created.ID})
		}
	}

	a.post("/v1/storage", `{"framedb_id":"rows","node_tag":"node-1"}`).refused(t, wire.CodeConflict, "")
	a.post("/v1/buckets", `{"name":"corpus"}`).refused(t, wire.CodeConflict, "")
}
