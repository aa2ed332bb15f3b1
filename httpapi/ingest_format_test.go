package httpapi_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestDataIngestionNeedsATarget(t *testing.T) {
	a := newAPI(t)
	a.do("POST", "/v1/storage", `{"framedb_id":"disk","node_tag":"node-1","external":{"address":"a:4000"}}`).want(t, 201)
	put := func(target, format string) answer {
		return a.do("PUT", "/v1/ingestions/inbox", `{"target":"`+target+`","directory":{"node":"n1","path":"/in","format":"`+format+`"}}`)
	}

	put("disk", "").want(t, 200)
	put("disk", "mp4").refused(t, wire.CodeInvalidArgument, "directory.format")
	put("", "data").refused(t, wire.CodeInvalidArgument, "target")
	if got := a.get("/v1/ingestions/inbox").body; strings.Contains(got, "format") {
		t.Errorf("got %s, want no format after the refusals", got)
	}

	if got := decoded[wire.Ingestion](t, put("disk", "data").want(t, 200)); got.Directory.Format != wire.DirectoryData {
		t.Errorf("got %+v, want the format data", got.Directory)
	}

	// A caller may forget the field when it changes another.
	put("disk", "").refused(t, wire.CodeConflict, "directory.format")
	a.do("PUT", "/v1/ingestions/inbox", `{"target":"disk"}`).want(t, 200)
	put("disk", "").want(t, 200)
}
