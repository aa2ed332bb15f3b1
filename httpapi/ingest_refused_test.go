package httpapi_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestIngestReportsSendersWhoseFramesAreAllRefused(t *testing.T) {
	a, d := ingestAPI(t)
	stream := func(program string, pictures int) {
		a.do("POST", "/v1/ingest/cam-1", strings.Repeat(picture(2, 2), pictures), "Content-Type", "video/x-motion-jpeg", "User-Agent", program).want(t, 200)
	}
	expect := func(senders int) {
		t.Helper()
		listed := decoded[wire.IngestStatus](t, a.get("/v1/ingest?source=cam-1").want(t, 200)).Refused
		if len(listed) != senders || senders > 0 && (listed[0].Frames != 3 || !strings.HasSuffix(listed[0].Sender, " (Lavf/59)") || listed[0].Reason != "wrong size") {
			t.Fatalf("want %d senders, got %+v", senders, listed)
		}
		for _, path := range []string{"/v1/findings/node", "/v1/inputs"} {
			if body := a.get(path).want(t, 200).body; strings.Count(body, "wrong size") != senders {
				t.Errorf("%s: %s", path, body)
			}
		}
		if other := decoded[wire.IngestStatus](t, a.get("/v1/ingest?source=cam-2").want(t, 200)).Refused; len(other) > 0 {
			t.Errorf("another source has %+v", other)
		}
	}
	d.refuse = wire.Errorf(wire.CodeOverloaded, "full")
	stream("Lavf/59 <b>", 5)
	d.refuse = wire.Errorf(wire.CodeInvalidArgument, "wrong size")
	stream("Lavf/59", 2)
	expect(0)
	a.do("POST", "/v1/ingest/cam-1", picture(2, 2), "User-Agent", "Lavf/59 <b>").want(t, 400)
	expect(1)
	d.refuse = nil
	stream("curl/8", 1)
	expect(1)
	stream("Lavf/59", 1)
	expect(0)
}
