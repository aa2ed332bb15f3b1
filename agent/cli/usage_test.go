package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
)

func TestURLInPlaceOfASourceIsNotRepeated(t *testing.T) {
	t.Parallel()
	f := clitest.Fixture{API: newFakeAPI(t)}

	for _, command := range []string{"camera remove", "camera update", "recording stop", "ingestion set"} {
		got := f.Run(t, append(strings.Fields(command), "rtsp://admin:s3cret@192.0.2.7/main")...)
		if !strings.Contains(got.Stderr, "not a URL") || strings.Contains(got.Stdout+got.Stderr, "s3cret") {
			t.Errorf("%s: got %+v, want a usage error without the password", command, got)
		}
	}
}
