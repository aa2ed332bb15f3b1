package filerun

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// A camera's stream never ends, so the report cannot wait for the end.
func TestIngestReportsFirstFailureImmediately(t *testing.T) {
	var lines transcript
	m := &ingestMeter{display: &lines}
	for _, reason := range []string{"", "no such size", "another"} {
		r := ingest.Result{}
		if reason != "" {
			r.Error = wire.Errorf(wire.CodeInvalidArgument, "%s", reason)
		}
		m.result(r)
	}
	if got := lines.String(); got != "frame 2 was rejected: no such size\n" {
		t.Errorf("said %q", got)
	}
	if sum, err := m.finish(); sum.Failed != 2 || wire.CodeOf(err) != wire.CodeInvalidArgument || strings.Contains(err.Error(), "size") {
		t.Errorf("%+v, %v", sum, err)
	}
}
