package state_test

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestLinkLeavesTheFolderOfARecordedSource(t *testing.T) {
	l := newLog()
	spec := wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: &wire.Bodies{Node: "n1", Identity: "0000000000000001"}}
	must(t, l.do(t, state.CreateStorage{ID: "archive", Spec: spec, Password: "secret"}))
	must(t, l.do(t, state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}}))

	link := state.PutLink{Bucket: "archive", Spec: wire.LinkSpec{Folder: "recordings/", Origin: "/calls", Node: "n1"}}
	if got := asError(l.do(t, link).Err); !errors.Is(got, wire.ErrConflict) {
		t.Errorf("got %v, want a conflict", got)
	}
}
