package cli

import (
	"strings"
	"testing"
)

func TestURLInPlaceOfASourceIsNotRepeated(t *testing.T) {
	t.Parallel()
	f := cliFixture{api: newFakeAPI(t)}

	for _, command := range []string{"camera remove", "camera update", "recording stop", "ingestion set"} {
		got := f.run(t, append(strings.Fields(command), "rtsp://admin:s3cret@192.0.2.7/main")...)
		if !strings.Contains(got.stderr, "not a URL") || strings.Contains(got.stdout+got.stderr, "s3cret") {
			t.Errorf("%s: got %+v, want a usage error without the password", command, got)
		}
	}
}
