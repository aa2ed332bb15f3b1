package groups

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/raftstore/state"
)

func TestRecordingGetsFramesFromBeforeItsRecorder(t *testing.T) {
	t.Parallel()
	record := state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}}
	mapWith := func(fx *fixture, metadata string) state.Command {
		return state.CreateMapping{Source: "gate", NodeTag: "t1", Cluster: fx.cluster.Name(), Metadata: json.RawMessage(metadata)}
	}
	for last, commands := range map[string]func(*fixture) []state.Command{
		"ingestion": func(fx *fixture) []state.Command { return []state.Command{mapWith(fx, withGroups), record} },
		"mapping":   func(fx *fixture) []state.Command { return []state.Command{record, mapWith(fx, withGroups)} },
		"metadata": func(fx *fixture) []state.Command {
			return []state.Command{mapWith(fx, `{}`), record, state.UpdateMetadata{Source: "gate", NodeTag: "t1", Metadata: json.RawMessage(withGroups)}}
		},
	} {
		t.Run(last, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t)
			fx.do(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t1"}})
			for _, cmd := range commands(fx) {
				fx.request(cmd)
			}
			fx.put("gate", 1, 2, 3)
			recorder := fx.join(recording.Consume("gate"))
			defer recorder.Close(false)
			fx.put("gate", 4)
			fx.want(recorder, 1, 2, 3, 4)
		})
	}
}

// No call maps a stage's source, and the stage may have frames to forward at once.
func TestRecordingGetsTheFirstFrameOfAStage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.do(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t1"}})
	fx.request(state.PutIngestion{Source: "d.cam-1", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}})
	fx.holdingStage()()
	recorder := fx.join(recording.Consume("d.cam-1"))
	defer recorder.Close(false)
	if n := fx.rdb.LLen(t.Context(), groupstore.WaitingKey(recorded.Group("d.cam-1"), "d.cam-1")).Val(); n != 1 {
		t.Fatalf("%d frames wait for the recorder, want 1", n)
	}
	fx.wantForwarded(recorder)
}

func TestRecordingGroupRefusesPrograms(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "gate", "lobby")
	fx.do(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t1"}})
	fx.request(state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "archive"}}})
	for source, refused := range map[wire.SourceID]bool{"gate": true, "lobby": false} {
		hello, err := json.Marshal(recording.Consume(source))
		fx.must(err)
		s := fx.connect()
		s.writeLine(string(hello))
		var answer wire.Consuming
		if s.add(&answer); (answer.Error != nil) != refused || refused && answer.Error.Field != "group" {
			t.Fatalf("joining %s: %+v", recorded.Group(source), answer)
		}
	}
	fx.put("gate", 1)
	err := fx.Each(t.Context(), recording.Consume("gate"), 1, func(wire.ConsumedFrame, []byte) error { return nil })
	if !errors.Is(err, wire.ErrConflict) {
		t.Errorf("Each: %v", err)
	}
}
