package state_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestSetKeepsItsLastBucketWhileRecordedInto(t *testing.T) {
	for name, record := range map[string]state.Command{
		"a source": state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}},
		"a stage":  state.PutRecordedStage{RecordedStage: wire.RecordedStage{Stage: "detector", Instance: "archive"}},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLog()
			expect := func(cmd state.Command, want error) {
				t.Helper()
				if got := asError(l.do(t, cmd).Err); !errors.Is(got, want) {
					t.Fatalf("%+v: got %v, want %v", cmd, got, want)
				}
			}
			create := func(n int) {
				bodies := &wire.Bodies{Node: wire.NodeName(fmt.Sprint("n", n)), Set: "archive", Identity: fmt.Sprintf("%016x", n)}
				spec := wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: bodies}
				expect(state.CreateStorage{ID: wire.FrameDBID(fmt.Sprint("archive-n", n)), Spec: spec, Password: "of-the-bucket"}, nil)
			}

			expect(record, wire.ErrNotFound)
			create(1)
			expect(state.RemoveStorage{ID: "archive-n1"}, nil)
			expect(record, wire.ErrConflict)

			create(2)
			create(3)
			expect(record, nil)
			expect(state.RemoveStorage{ID: "archive-n2"}, nil)
			expect(state.RemoveStorage{ID: "archive-n3"}, wire.ErrConflict)
		})
	}
}
