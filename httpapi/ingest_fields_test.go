package httpapi_test

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestIngestTakesTimeFormatAndMeta(t *testing.T) {
	a, d := ingestAPI(t)
	const path, meta = "/v1/ingest/cam-1?time=2026-01-31T23:59:59.123%2B01:00&format=bgr24", `{"street": "Straße"}`
	a.do("POST", path+"&size=1x1&spool=false", "bgr", wire.HeaderFrameMeta, meta).want(t, 200)
	if !d.level.NoSpool {
		t.Errorf("spool=false gives the level %#v", d.level)
	}
	batch := strings.Replace(form("a/1x1", "one", "b/1x1", "two"), "\r\n\r\ntwo", "\r\n"+wire.HeaderFrameMeta+": [2]\r\n\r\ntwo", 1)
	a.do("POST", path, batch, "Content-Type", formType, wire.HeaderFrameMeta, meta).want(t, 200)
	took := d.taken(t)
	if len(took) != 3 {
		t.Fatalf("took %+v", took)
	}
	for i, want := range []string{meta, meta, "[2]"} {
		if f := took[i]; !f.Time.Equal(time.Date(2026, 1, 31, 22, 59, 59, 123e6, time.UTC)) || f.Format != "bgr24" || f.Meta != want {
			t.Errorf("frame %d: %+v", i, f)
		}
	}

	a.do("POST", "/v1/ingest/cam-1?size=1x1&spool=no", "bgr").refused(t, wire.CodeInvalidArgument, "spool")
	a.do("POST", "/v1/ingest/cam-1?size=1x1&time=1700000000", "bgr").refused(t, wire.CodeInvalidArgument, "time")
	a.do("POST", "/v1/ingest/cam-1?size=1x1", "bgr", wire.HeaderFrameMeta, "{").refused(t, wire.CodeInvalidArgument, "meta")
	a.do("POST", path, picture(2, 2), "Content-Type", "video/x-motion-jpeg").refused(t, wire.CodeInvalidArgument, "time")
	a.do("POST", "/v1/ingest/cam-1", picture(2, 2), "Content-Type", "video/x-motion-jpeg", wire.HeaderFrameMeta, meta).
		refused(t, wire.CodeInvalidArgument, wire.HeaderFrameMeta)
	if took := d.taken(t); len(took) != 3 {
		t.Errorf("took %+v", took)
	}
}
