package httpapi_test

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

const gateCamera = `{"url":"rtsp://127.0.0.1:9/secret","login":"u:secret@/","fps":5,"record":"disk-1","record_keep_ms":5000}`

// changeGate sends a request about the camera gate from the agent's own machine.
func changeGate(a *api, method, body string) answer {
	r := requestFrom(a, "127.0.0.1:4000", method, "/v1/cameras/gate?wait=0", body)
	if strings.Contains(r.body, "secret") {
		a.t.Errorf("got %s, want no secret", r.body)
	}
	return r
}

func settingsOfGate(a *api) wire.IngestionSpec {
	row, found := a.store.View().Ingestion("gate")
	if !found {
		return wire.IngestionSpec{}
	}
	return row.IngestionSpec
}

func TestCameraResponsesMatchOpenAPI(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a := newAPI(t).populate()
	c := newContract(t, a)
	for _, e := range endpoints() {
		if e.route != "/v1/cameras/:source" {
			continue
		}

		r := changeGate(a, e.method, e.body)
		if r.status >= 300 {
			t.Errorf("%s: got %s, want success", e, r.body)
		}
		c.check(t, e, e.path, e.body, r)
		c.check(t, endpoint{method: "GET", route: "/v1/cameras"}, "/v1/cameras", "", a.get("/v1/cameras"))
	}
}

func TestCameraRefusalChangesNothing(t *testing.T) {
	t.Parallel()
	for _, a := range []*api{newAPI(t), newAPI(t).populate()} {
		before := a.store.tables(t)
		for field, value := range map[string]string{
			"login": `"secret"`, "ca": `"x"`, "node": `"absent"`, "fps": "-1", "pixels": `"png"`, "sizes": `["big"]`, "rotate": "45", "fit": `"crop"`,
			"record": `"absent"`, "cluster": `"absent"`, "node_tag": `"absent"`,
		} {
			r := changeGate(a, "POST", fmt.Sprintf(`{"url":"rtsp://127.0.0.1:9/secret",%q:%s}`, field, value))
			if got := r.failure(t).Field; got != field {
				t.Errorf("got %s, want an error in %s", r.body, field)
			}
		}

		changeGate(a, "POST", `{"url":"rtsp://127.0.0.1:9/..."}`).refused(t, wire.CodeInvalidArgument, "url")
		changeGate(a, "POST", `{"url":"rtsp://127.0.0.1:9","record_only":true}`).refused(t, wire.CodeMissingField, "record")
		changeGate(a, "PATCH", `{"fps":1}`).refused(t, wire.CodeNotFound, "")
		changeGate(a, "DELETE", "").refused(t, wire.CodeNotFound, "")
		a.do("DELETE", "/v1/cameras/cam-1", "").refused(t, wire.CodeNotFound, "")
		a.do("PUT", "/v1/ingestions/gate/record", "{}").refused(t, wire.CodeMissingField, "instance")
		a.do("DELETE", "/v1/ingestions/gate/record", "").refused(t, wire.CodeNotFound, "")
		for _, method := range []string{"POST", "PATCH"} {
			requestFrom(a, "192.0.2.1:4000", method, "/v1/cameras/gate", gateCamera).refused(t, wire.CodeForbidden, "camera")
		}

		if a.store.tables(t) != before {
			t.Error("a refused request changed something")
		}
	}
}

func TestCameraIsAddedOnceAndRemovedWhole(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateCamera).want(t, 201)
	if m := a.store.View().MappingsOf("gate"); len(m) != 1 || !m[0].Placed || !wire.HasGroups(m[0].Metadata) {
		t.Fatalf("got %+v, want one placed mapping with groups", m)
	}

	changeGate(a, "POST", gateCamera).want(t, 201)
	changeGate(a, "POST", strings.Replace(gateCamera, "u:", "v:", 1)).refused(t, wire.CodeAlreadyExists, "")
	changeGate(a, "POST", strings.Replace(gateCamera, "5000", "6000", 1)).refused(t, wire.CodeAlreadyExists, "")

	changeGate(a, "DELETE", "").want(t, 200)
	a.get("/v1/sources/gate").want(t, 404)
	a.get("/v1/ingestions/gate").want(t, 404)
}

func TestCameraRemovalKeepsOtherInputs(t *testing.T) {
	t.Parallel()
	for name, settings := range map[string]string{
		"queue":     `{"ttl_ms":7,"queue":{"kind":"list","cluster":"alpha","key":"q"}}`,
		"directory": `{"ttl_ms":7,"directory":{"node":"n1","path":"/in","delete":true}}`,
	} {
		t.Run(name, func(t *testing.T) {
			a := newAPI(t).populate()
			requestFrom(a, "127.0.0.1:4000", "PUT", "/v1/ingestions/gate", settings).want(t, 200)
			want := settingsOfGate(a)

			changeGate(a, "POST", `{"url":"rtsp://127.0.0.1:9","fps":5}`).want(t, 201)
			changeGate(a, "DELETE", "").want(t, 200)
			a.get("/v1/sources/gate").want(t, 200)
			if got := settingsOfGate(a); !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestCameraUpdateKeepsSecretsOnTheirHost(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateCamera).want(t, 201)
	changeGate(a, "PATCH", `{"url":"rtsp://127.0.0.2:9/main"}`).refused(t, wire.CodeMissingField, "login")
	changeGate(a, "PATCH", `{"url":"http://127.0.0.1:9/main"}`).refused(t, wire.CodeMissingField, "login")
	changeGate(a, "PATCH", `{"url":"rtsp://127.0.0.2:9/...","login":""}`).refused(t, wire.CodeInvalidArgument, "url")

	for _, step := range [][2]string{
		{`{"fps":1}`, "u:secret@/ 127.0.0.1:9/secret"},
		{`{"url":"rtsp://127.0.0.1:9/sub"}`, "u:secret@/ 127.0.0.1:9/sub"},
		{`{"login":"v:w"}`, "v:w 127.0.0.1:9/sub"},
		{`{"url":"rtsp://x:y@127.0.0.2:9/main"}`, "x:y 127.0.0.2:9/main"},
		{`{"login":""}`, " 127.0.0.2:9/main"},
	} {
		changeGate(a, "PATCH", step[0]).want(t, 200)
		address, _ := a.store.View().Camera("gate")
		if got := address.Login + " " + address.Host + address.Path; got != step[1] {
			t.Errorf("after %s: got %q, want %q", step[0], got, step[1])
		}
	}
}

func TestCameraUpdateKeepsLoginOnDefaultPort(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateCamera).want(t, 201)
	update := func(scheme, rest string) string { return fmt.Sprintf(`{"url":"%s://%s"}`, scheme, rest) }

	for scheme, port := range map[string]string{"rtsp": "554", "rtsps": "322", "rtmp": "1935", "rtmps": "443", "http": "80", "https": "443"} {
		changeGate(a, "PATCH", update(scheme, "u:p@127.0.0.1/main")).want(t, 200)
		changeGate(a, "PATCH", update(scheme, "127.0.0.1:9/main")).refused(t, wire.CodeMissingField, "login")
		changeGate(a, "PATCH", update(scheme, "127.0.0.1:"+port+"/...")).refused(t, wire.CodeInvalidArgument, "url")

		for _, host := range []string{"127.0.0.1:" + port, "127.0.0.1"} {
			changeGate(a, "PATCH", update(scheme, host+"/sub")).want(t, 200)
			want := wire.CameraAddress{Scheme: scheme, Host: host, Path: "/sub", Login: "u:p"}
			if got, _ := a.store.View().Camera("gate"); got != want {
				t.Errorf("got %#v, want %#v", got, want)
			}
		}
	}
}

func TestCameraUpdatesDoNotUndoEachOther(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateCamera).want(t, 201)
	want := settingsOfGate(a)

	for n := 1; n <= 8; n++ {
		want.FPS, want.Rotate, want.Sizes = float64(n), n%4*90, []string{fmt.Sprintf("%dx8", n)}
		want.Record = &wire.IngestRecord{Instance: "disk-1", Keep: int64(n)}

		var updates sync.WaitGroup
		updates.Go(func() { changeGate(a, "PATCH", fmt.Sprintf(`{"fps":%d}`, n)) })
		updates.Go(func() { changeGate(a, "PATCH", fmt.Sprintf(`{"rotate":%d}`, want.Rotate)) })
		updates.Go(func() { changeGate(a, "PATCH", fmt.Sprintf(`{"sizes":%q}`, want.Sizes)) })
		updates.Go(func() { a.do("PUT", "/v1/ingestions/gate/record", fmt.Sprintf(`{"keep_ms":%d}`, n)) })
		updates.Wait()

		if got := settingsOfGate(a); !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	}

	a.do("DELETE", "/v1/ingestions/gate/record", "").want(t, 200)
	want.Record = nil
	if got := settingsOfGate(a); !reflect.DeepEqual(got, want) {
		t.Errorf("without the recording: got %+v, want %+v", got, want)
	}
}

func TestIngestionExpectsItsModifyIndex(t *testing.T) {
	t.Parallel()
	a := newAPI(t)
	const path = "/v1/ingestions/gate?modify_index="
	a.do("PUT", path+"0", `{"ttl_ms":1}`).want(t, 200)
	a.do("PUT", path+"0", `{"ttl_ms":2}`).refused(t, wire.CodePrecondition, "modify_index")

	row, _ := a.store.View().Ingestion("gate")
	a.do("PUT", fmt.Sprint(path, row.ModifyIndex), `{"ttl_ms":3}`).want(t, 200)
	a.do("PUT", fmt.Sprint(path, row.ModifyIndex), `{"ttl_ms":4}`).refused(t, wire.CodePrecondition, "modify_index")
}

func TestCameraCannotTakeTheSourceOfAStage(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", gateCamera).want(t, 201)
	a.store.must(t, state.JoinGroup{Name: "detector", Sources: []string{"gate"}, KeepLast: 1, Forward: true})

	requestFrom(a, "127.0.0.1:4000", "POST", "/v1/cameras/detector.gate?wait=0", gateCamera).refused(t, wire.CodeConflict, "source")
}

func TestRecordingKeepsWhatIsNotNamed(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", `{"url":"rtsp://127.0.0.1:9","record":"disk-1","record_keep_ms":5000,"record_only":true}`).want(t, 201)
	want := settingsOfGate(a)

	a.do("PUT", "/v1/ingestions/gate/record", `{"instance":"disk-1"}`).want(t, 200)
	a.do("DELETE", "/v1/ingestions/gate/record", "").refused(t, wire.CodeConflict, "") // it would start a decoder
	if got := settingsOfGate(a); !reflect.DeepEqual(got, want) {
		t.Errorf("got the recording %+v, want %+v", got.Record, want.Record)
	}
}

func TestCameraWithoutRoomLeavesNoMapping(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	const inAlpha = `{"url":"rtsp://127.0.0.1:9","cluster":"alpha"}`
	node := decoded[wire.Camera](t, changeGate(a, "POST", inAlpha).want(t, 201)).Status.Node
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: node, Tags: []wire.NodeTag{"node-1"}, Driver: "process", MaxCameras: 1}})

	requestFrom(a, "127.0.0.1:4000", "POST", "/v1/cameras/yard?wait=0", inAlpha).refused(t, wire.CodeConflict, "camera")
	a.get("/v1/sources/yard").want(t, 404)
}

func TestCameraThatIsOnlyRecordedKeepsItsRotation(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	changeGate(a, "POST", `{"url":"rtsp://127.0.0.1:9","record":"disk-1","rotate":90}`).want(t, 201)

	changeGate(a, "PATCH", `{"record_only":true}`).want(t, 200)
	if got := settingsOfGate(a).Rotate; got != 90 {
		t.Errorf("got %d degrees, want 90", got)
	}
}

func TestRepeatedEditOfACameraUndoesNoLaterChange(t *testing.T) {
	t.Parallel()
	const camera, record = "/v1/cameras/gate?wait=0", "/v1/ingestions/gate/record"
	type request struct{ method, path, body string }

	for name, c := range map[string]struct{ first, later request }{
		"add":             {request{"POST", camera, gateCamera}, request{"PATCH", camera, `{"fps":2}`}},
		"update":          {request{"PATCH", camera, `{"fps":1}`}, request{"PATCH", camera, `{"fps":2}`}},
		"remove":          {request{"DELETE", camera, ""}, request{"POST", camera, gateCamera}},
		"start recording": {request{"PUT", record, `{"instance":"disk-1"}`}, request{"DELETE", record, ""}},
		"stop recording":  {request{"DELETE", record, ""}, request{"PUT", record, `{"instance":"disk-1"}`}},
	} {
		a := newAPI(t).populate()
		if c.first.method != "POST" {
			changeGate(a, "POST", gateCamera).want(t, 201)
		}

		// A key that is reused for another request does not make that one a repetition.
		send := func(r request) answer {
			return requestFrom(a, "127.0.0.1:4000", r.method, r.path, r.body, wire.HeaderRequestID, "key")
		}
		first, later := send(c.first), send(c.later)
		want := a.store.tables(t)

		if again := send(c.first); first.status >= 300 || later.status >= 300 || again.status != first.status {
			t.Errorf("%s: got %s, %s and then %s, want three successes", name, first.body, later.body, again.body)
		}
		if a.store.tables(t) != want {
			t.Errorf("%s: got %+v after the repetition, want no change", name, settingsOfGate(a))
		}
	}
}

func TestCameraIsInsecureOnlyIfAsked(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	const ca = `"ca":"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"`

	for _, step := range []struct {
		method, body    string
		insecure, hasCA bool
	}{
		{"POST", `{"url":"rtsps://127.0.0.1:9/main"}`, false, false},
		{"PATCH", `{"insecure":true}`, true, false},
		{"PATCH", `{"fps":2}`, true, false},
		{"PATCH", "{" + ca + "}", false, true},
		{"PATCH", `{"insecure":true}`, true, false},
	} {
		r := changeGate(a, step.method, step.body)
		if got := settingsOfGate(a).Camera; r.status >= 300 || got.Insecure != step.insecure || (got.CA != "") != step.hasCA {
			t.Errorf("got %s and %+v, want %+v", r.body, got, step)
		}
	}
	changeGate(a, "PATCH", `{"insecure":true,`+ca+"}").refused(t, wire.CodeInvalidArgument, "insecure")
}
