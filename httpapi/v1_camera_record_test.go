package httpapi_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

const gateWithMainStream = `{"url":"rtsp://127.0.0.1:9/sub","record":"disk-1","record_url":"rtsp://u:secret@127.0.0.1:9/secret","record_offset_ms":200}`

func TestRecordURLIsKeptSecretUntilRecordingEnds(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	wantStored := func(path string, offset int64) {
		t.Helper()
		got, _ := a.store.View().RecordAddress("gate")
		record := settingsOfGate(a).Record
		if got.Path != path || (record != nil && (record.Offset != offset || strings.Contains(record.URL, "secret"))) {
			t.Fatalf("got %+v and %+v, want the path %q, the offset %d and a masked URL", got.Path, record, path, offset)
		}
	}

	changeGate(a, "POST", gateWithMainStream).want(t, 201)
	changeGate(a, "POST", gateWithMainStream).want(t, 201)
	changeGate(a, "POST", strings.Replace(gateWithMainStream, "/secret", "/secret2", 1)).refused(t, wire.CodeAlreadyExists, "")
	changeGate(a, "PATCH", `{"fps":2}`).want(t, 200)
	a.do("PUT", "/v1/ingestions/gate/record", `{"keep_ms":9000}`).want(t, 200)
	wantStored("/secret", 200)

	for body, field := range map[string]string{
		`{"record_url":"ftp://u:secret@a/secret"}`: "record_url",
		`{"record_url":"rtsp://other/..."}`:        "record_url",
		`{"record_only":true}`:                     "record_url",
		`{"record_offset_ms":4001}`:                "record_offset_ms",
		`{"record_url":"","record_offset_ms":1}`:   "record_offset_ms",
	} {
		changeGate(a, "PATCH", body).refused(t, wire.CodeInvalidArgument, field)
	}
	wantStored("/secret", 200)

	changeGate(a, "PATCH", `{"record_url":"rtsp://127.0.0.1:9/secret2"}`).want(t, 200)
	wantStored("/secret2", 200)
	changeGate(a, "PATCH", `{"record_url":""}`).want(t, 200)
	wantStored("", 0)

	changeGate(a, "PATCH", `{"record_url":"rtsp://127.0.0.1:9/secret"}`).want(t, 200)
	a.do("DELETE", "/v1/ingestions/gate/record", "").want(t, 200)
	wantStored("", 0)
	changeGate(a, "PATCH", `{"record_url":"rtsp://127.0.0.1:9/secret"}`).refused(t, wire.CodeMissingField, "record")
}

func TestRecordURLEndsWithCameraOfSourceThatStays(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateWithMainStream).want(t, 201)

	settings := settingsOfGate(a)
	settings.Directory = &wire.IngestDirectory{Node: "n1", Path: "/in", Delete: true}
	body, _ := json.Marshal(settings)
	requestFrom(a, "127.0.0.1:4000", "PUT", "/v1/ingestions/gate", string(body)).want(t, 200)

	a.do("DELETE", "/v1/cameras/gate", "").want(t, 200)
	_, isStored := a.store.View().RecordAddress("gate")
	if got := settingsOfGate(a).Record; isStored || got == nil || *got != (wire.IngestRecord{Instance: "disk-1"}) {
		t.Errorf("got %+v, and a stored URL: %t; want a recording without a URL and an offset", got, isStored)
	}
}

func TestRecordURLIsComparedApartFromCamerasURL(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateWithMainStream).want(t, 201)

	for body, want := range map[string]bool{
		`{"url":"rtsp://u:secret@127.0.0.1:9/secret","record":true}`: true,
		`{"url":"rtsp://u:secret@127.0.0.1:9/secret"}`:               false,
		`{"url":"rtsp://127.0.0.1:9/sub","record":true}`:             false,
	} {
		r := requestFrom(a, "127.0.0.1:4000", "POST", "/v1/ingestions/gate/compare", body)
		r.want(t, 200)
		if got := strings.Contains(r.body, "true"); got != want {
			t.Errorf("%s: got %s, want same: %t", body, r.body, want)
		}
	}
}

func TestRecordingOfFramesNeedsGroups(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()

	before := a.store.tables(t)
	a.do("PUT", "/v1/ingestions/cam-1/record", `{"instance":"disk-1"}`).refused(t, wire.CodeConflict, "")
	a.do("PUT", "/v1/ingestions/cam-2", `{"record":{"instance":"disk-1"}}`).refused(t, wire.CodeConflict, "")
	if a.store.tables(t) != before {
		t.Error("got a changed store, want none after a refusal")
	}

	a.store.must(t, state.CreateMapping{Source: "gate", NodeTag: "node-1", Metadata: []byte(`{"groups":true}`)})
	a.do("PUT", "/v1/ingestions/gate/record", `{"instance":"disk-1"}`).want(t, 200)
}
