package objectguard

import (
	"errors"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestGuardCoversEachBucketOfASet(t *testing.T) {
	bucket := func(n int, set wire.FrameDBID) state.Command {
		bodies := &wire.Bodies{Node: wire.NodeName(fmt.Sprint("n", n)), Set: set, Identity: fmt.Sprintf("%016x", n)}
		spec := wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: bodies}
		return state.CreateStorage{ID: wire.FrameDBID(fmt.Sprint("archive-n", n)), Spec: spec, Password: "of-the-bucket"}
	}
	s := storetest.New()
	s.Must(t, bucket(1, "archive"),
		state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}},
		state.PutRecordedStage{RecordedStage: wire.RecordedStage{Stage: "detector", Instance: "archive"}})

	g := New(Config{View: s.View})
	expect := func(id wire.FrameDBID, want error) {
		t.Helper()
		for _, key := range []objects.Key{"recordings/gate/x", "recordings/detector.gate/x"} {
			if got := g.CheckChange(&web.Scope{}, id, key); !errors.Is(got, want) {
				t.Errorf("%s in %s: got %v, want %v", key, id, got, want)
			}
		}
	}

	expect("archive-n1", wire.ErrForbidden)
	expect("archive-n2", nil)

	s.Must(t, bucket(2, "archive"), bucket(3, "other"))
	expect("archive-n2", wire.ErrForbidden)
	expect("archive-n3", nil)
}
