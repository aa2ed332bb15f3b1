package sources

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

func withRecordedCamera(t *testing.T) *clitest.API {
	row := wire.Ingestion{Source: "gate", ModifyIndex: 7}
	row.Camera, row.Record = &wire.IngestCamera{URL: "rtsp://192.0.2.7/..."}, &wire.IngestRecord{Instance: "archive"}

	f := newFakeAPI(t)
	f.Answer("GET /v1/ingestions/gate", row)
	f.Answer("PUT /v1/ingestions/gate", row)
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
		o := clitest.Fixture{API: f, Terminal: c.terminal, Stdin: c.stdin}.Run(t, strings.Fields("ingestion set gate "+c.flags)...)
		if got := len(f.CallsWith("PUT")); got != c.puts || !strings.Contains(o.Stderr, c.want) {
			t.Errorf("got %d changes and %q, want %+v", got, o.Stderr, c)
		}
	}
}

func TestIngestionUpdateKeepsWhatIsNotNamed(t *testing.T) {
	t.Parallel()
	got, _ := clitest.ChangeSentBy(t, withRecordedCamera(t), "", "ingestion", "update", "gate", "--ack", "master")
	want := `PUT /v1/ingestions/gate?modify_index=7 {"ack":"master","camera":{"url":"rtsp://192.0.2.7/..."},"record":{"instance":"archive"}}`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestIngestionUpdateReadsEachFlagLikeSet(t *testing.T) {
	var flags ingestionFlags
	cmd := &cobra.Command{}
	flags.add(&command.App{}, cmd)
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

func TestIngestionUpdateSwitchesBetweenMovingAndDeleting(t *testing.T) {
	t.Parallel()
	moving, deleting := wire.IngestDirectory{Done: "/old"}, wire.IngestDirectory{Delete: true}

	for flag, c := range map[string]struct{ stored, want wire.IngestDirectory }{
		"--directory-delete":    {moving, deleting},
		"--directory-done=/old": {deleting, moving},
	} {
		var flags ingestionFlags
		cmd := &cobra.Command{}
		flags.add(&command.App{}, cmd)
		err := cmd.ParseFlags([]string{flag})

		flags.overlay(cmd, &wire.IngestionSpec{Directory: &c.stored})
		if err != nil || c.stored != c.want {
			t.Errorf("%s: got %+v and %v, want %+v", flag, c.stored, err, c.want)
		}
	}
}

func TestIngestionIsSent(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("PUT /v1/ingestions/cam-1", clitest.Ingestion())
	got, o := clitest.ChangeSentBy(t, f, "", strings.Fields("ingestion set cam-1 --target archive --sizes 8x8,4x4 --ref-count 2 --ack replicated:1 --batch-frames 10 --batch-bytes 1MiB --linger 5ms --ttl 1m "+
		"--keep-age 1h --keep-bytes 1GiB --keep-frames 100 --queue-cluster cameras --queue-key q --queue-kind stream --queue-group g --directory /in --directory-node node1 --directory-pattern *.jpg --directory-done /done")...)
	want := `PUT /v1/ingestions/cam-1 {"target":"archive","sizes":["8x8","4x4"],"ref_count":2,"ack":"replicated:1","batch_frames":10,"batch_bytes":1048576,"linger_ms":5,"ttl_ms":60000,` +
		`"retention":{"age_ms":3600000,"bytes":1073741824,"frames":100},"queue":{"kind":"stream","cluster":"cameras","key":"q","group":"g"},"directory":{"node":"node1","path":"/in","pattern":"*.jpg","done":"/done"}}`
	if got != want || o.Code != 0 {
		t.Errorf("exit %d %s\n got %s\nwant %s", o.Code, o.Stderr, got, want)
	}
	if got, _ := clitest.ChangeSentBy(t, f, "", "ingestion", "set", "cam-1"); got != "PUT /v1/ingestions/cam-1 {}" {
		t.Errorf("nothing was said: %s", got)
	}
	f.On("PUT /v1/ingestions/cam-1", func(w http.ResponseWriter, r *http.Request) {
		clitest.Failure(wire.InField("target", wire.Errorf(wire.CodeNotFound, "persistent instance %q is unknown", "x")))(w, r)
	})
	if _, o := clitest.ChangeSentBy(t, f, "", "ingestion", "set", "cam-1", "--target", "x"); o.Code != command.ExitNotFound || !strings.Contains(o.Stderr, "--target: ") {
		t.Errorf("exit %d: %s", o.Code, o.Stderr)
	}
}

// Errors name the flag, not the API's field.
func TestIngestionErrorsNameTheFlag(t *testing.T) {
	f := newFakeAPI(t)
	f.On("PUT /v1/ingestions/cam-1", func(w http.ResponseWriter, r *http.Request) {
		var spec wire.IngestionSpec
		if err := json.NewDecoder(r.Body).Decode(&spec); err != nil {
			t.Error(err)
		}
		clitest.Failure(wire.AsError(spec.Validate()))(w, r)
	})
	for flags, want := range map[string]string{
		"--target a?b": "--target: ", "--ack x": "--ack: ", "--ref-count -1": "--ref-count: -1", "--batch-frames -1": "--batch-frames: -1",
		"--batch-bytes 1TiB": "--batch-bytes: 1099511627776", "--linger 1h": "--linger (in ms): 3600000", "--ttl -1s": "--ttl (in ms): -1000",
		"--keep-age -1s": "--keep-age (in ms): -1000", "--keep-bytes 2147483648GiB": "--keep-bytes: ", "--keep-frames -1": "--keep-frames: -1",
		"--queue-cluster a?b --queue-key q":                                         "--queue-cluster: ",
		"--queue-cluster a --queue-key " + strings.Repeat("q", 600):                 "--queue-key: ",
		"--queue-cluster a --queue-key q --queue-kind x":                            "--queue-kind: ",
		"--queue-cluster a --queue-key q --queue-group " + strings.Repeat("g", 600): "--queue-group: ",
		"--directory x --directory-node n":                                          "--directory: ",
		"--directory /x --directory-node n?":                                        "--directory-node: ",
		"--directory /x --directory-node n --directory-done x":                      "--directory-done: ",
		"--directory /x --directory-node n --directory-pattern [":                   "--directory-pattern: ",
	} {
		if _, o := clitest.ChangeSentBy(t, f, "", append([]string{"ingestion", "set", "cam-1"}, strings.Fields(flags)...)...); o.Code != command.ExitUsage || !strings.HasPrefix(o.Stderr, "framedb: "+want) {
			t.Errorf("%.60s: exit %d, %s, want %s", flags, o.Code, o.Stderr, want)
		}
	}
}
