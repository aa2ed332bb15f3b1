package state_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func putCamera(url, login string) state.PutIngestion {
	return state.PutIngestion{Source: "s1", Spec: wire.IngestionSpec{Camera: &wire.IngestCamera{URL: url, Login: login}}}
}

func TestCameraSecretsAreStoredSeparately(t *testing.T) {
	l := populated(t)
	var index uint64
	for _, step := range []struct {
		url, login, path, stored string
		changes, refused         bool
	}{
		{url: "rtsp://a:554/...", refused: true},
		{url: "rtsp://u:secret@a:554/secret", path: "/secret", stored: "u:secret", changes: true},
		{url: "rtsp://a:554/...", path: "/secret", stored: "u:secret"},
		{url: "rtsp://b:554/...", path: "/secret", stored: "u:secret", refused: true},
		{url: "rtsp://a:555/...", path: "/secret", stored: "u:secret", refused: true},
		{url: "http://a:554/...", path: "/secret", stored: "u:secret", refused: true},
		{url: "rtsp://a:554/...", login: "v:secret", path: "/secret", stored: "v:secret", changes: true},
		{url: "rtsp://b/secret2", path: "/secret2", changes: true},
	} {
		r := l.do(t, putCamera(step.url, step.login))
		if (r.Err != nil) != step.refused || strings.Contains(string(r.Value), "secret") {
			t.Fatalf("%s: %s, %v", step.url, r.Value, r.Err)
		}
		var snapshot bytes.Buffer
		restored := state.New()
		if _, err := l.Snapshot().WriteTo(&snapshot); err != nil || restored.Restore(&snapshot) != nil {
			t.Fatal("the snapshot is not restored", err)
		}
		if got, _ := restored.View().Camera("s1"); got.Path != step.path || got.Login != step.stored {
			t.Errorf("after %s, %q and %q are stored", step.url, got.Path, got.Login)
		}
		if row, found := l.View().Ingestion("s1"); found {
			if (row.ModifyIndex != index) != step.changes {
				t.Errorf("%s moves the index from %d to %d", step.url, index, row.ModifyIndex)
			}
			index = row.ModifyIndex
		}
	}
	for _, end := range []state.Command{state.PutIngestion{Source: "s1"}, state.DeleteIngestion{Source: "s1"}} {
		must(t, l.do(t, putCamera("rtsp://a/secret", "")))
		must(t, l.do(t, end))
		if strings.Contains(l.tables(t), `"/secret"`) {
			t.Errorf("the address outlives %T", end)
		}
	}
}

func TestRecordingKeepsItsInstance(t *testing.T) {
	l := populated(t)
	record := func(id wire.FrameDBID) state.Result {
		return l.do(t, state.PutIngestion{Source: "s1", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: id}}})
	}
	if r := record("absent"); r.Err == nil || r.Err.Field != "record.instance" {
		t.Errorf("an unknown instance: %v", r.Err)
	}
	must(t, record("disk"))
	if r := l.do(t, state.RemoveStorage{ID: "disk"}); r.Err == nil || r.Err.Code != wire.CodeConflict {
		t.Errorf("the instance was removed: %v", r.Err)
	}

	must(t, l.do(t, state.RecordFeatureLevel{Level: state.FleetLevel}))
	if r := l.do(t, state.RemoveStorage{ID: "disk"}); r.Err == nil || !strings.HasSuffix(r.Err.Message, "framedb recording stop s1") {
		t.Errorf("got %v, want advice that keeps the other settings", r.Err)
	}

	must(t, l.do(t, state.RecordFeatureLevel{Level: state.FleetLevel + 1}))
	if r := l.do(t, state.RemoveStorage{ID: "disk"}); r.Err == nil || !strings.Contains(r.Err.Message, "first run framedb recording start s1 --to NEW") {
		t.Errorf("got %v, want advice that stores what waits", r.Err)
	}
}
