package cli

import (
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/client/wire"
)

func withRecordedCamera(t *testing.T) *fakeAPI {
	row := wire.Ingestion{Source: "gate", ModifyIndex: 7}
	row.Camera, row.Record = &wire.IngestCamera{URL: "rtsp://192.0.2.7/..."}, &wire.IngestRecord{Instance: "archive"}

	f := newFakeAPI(t)
	f.answer("GET /v1/ingestions/gate", row)
	f.answer("PUT /v1/ingestions/gate", row)
	return f
}

func TestIngestionSetNamesWhatItRemovesAndAsks(t *testing.T) {
	t.Parallel()
	const camera, recording = "the camera rtsp://192.0.2.7/...", "the recording in archive"
	for _, c := range []struct {
		flags, stdin, want string
		terminal           bool
		puts               int
	}{
		{"--record archive", "", "removed from the settings of gate: " + camera, false, 1},
		{"--ack master", "n\n", camera + " and " + recording, true, 0},
		{"--ack master", "y\n", "gate: " + recording, true, 1},
		{"--ack master --yes", "", "gate: " + camera, true, 1},
		{"--camera rtsp://192.0.2.7/... --record archive", "", "", true, 1},
	} {
		f := withRecordedCamera(t)
		o := cliFixture{api: f, terminal: c.terminal, stdin: c.stdin}.run(t, strings.Fields("ingestion set gate "+c.flags)...)
		if got := len(f.callsWith("PUT")); got != c.puts || !strings.Contains(o.stderr, c.want) {
			t.Errorf("got %d changes and %q, want %+v", got, o.stderr, c)
		}
	}
}

func TestIngestionUpdateKeepsWhatIsNotNamed(t *testing.T) {
	t.Parallel()
	got, _ := changeSentBy(t, withRecordedCamera(t), "", "ingestion", "update", "gate", "--ack", "master")
	want := `PUT /v1/ingestions/gate?modify_index=7 {"ack":"master","camera":{"url":"rtsp://192.0.2.7/..."},"record":{"instance":"archive"}}`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestIngestionUpdateReadsEachFlagLikeSet(t *testing.T) {
	var flags ingestionFlags
	cmd := &cobra.Command{}
	flags.add(&app{}, cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		for _, value := range []string{"8x8", "3s", "5", "true"} {
			if cmd.Flags().Set(f.Name, value) == nil {
				return
			}
		}
		t.Errorf("--%s takes none of the values", f.Name)
	})

	var got wire.IngestionSpec
	flags.overlay(cmd, &got)
	if want, err := flags.toSpec(cmd); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v (%v)", got, want, err)
	}
}
