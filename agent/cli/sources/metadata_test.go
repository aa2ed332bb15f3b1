package sources

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
)

func TestNullMetadataIsEmpty(t *testing.T) {
	var flags metadataFlags
	cmd := &cobra.Command{}
	flags.add(cmd)
	if err := cmd.ParseFlags([]string{"--metadata", "null", "--sizes", "8x8"}); err != nil {
		t.Fatal(err)
	}
	if got, err := flags.merge(cmd, nil); err != nil || string(got) != `{"sizes":["8x8"]}` {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestMetadataFlagsAreMerged(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("PATCH /v1/sources/cam-1/mappings/node-1", clitest.Mapping("node-1"))
	for args, want := range map[string]string{
		"--ref-count 3":                    `{"metadata":{"ref_count":3,"sizes":["8x8"]}}`,
		"--sizes 4x4,2x2":                  `{"metadata":{"ref_count":2,"sizes":["4x4","2x2"]}}`,
		`--metadata {"a":1}`:               `{"metadata":{"a":1}}`,
		`--metadata {"a":1} --ref-count 1`: `{"metadata":{"a":1,"ref_count":1}}`,
		`--metadata {}`:                    `{"metadata":{}}`,
		"--groups":                         `{"metadata":{"groups":true,"ref_count":3,"sizes":["8x8"]}}`,
		"--groups --ref-count 0":           `{"metadata":{"groups":true,"ref_count":1,"sizes":["8x8"]}}`,
		`--metadata {"groups":true,"ref_count":3} --groups=false`: `{"metadata":{"ref_count":2}}`,
		`--metadata {"groups":true,"ref_count":1} --groups=false`: `{"metadata":{}}`,
		`--metadata {"groups":1} --groups`:                        "",
		`--metadata [1]`:                                          "",
		`--metadata {"a":1}x`:                                     "",
		`--metadata nonsense --node-tag node-1`:                   "",
	} {
		before := len(f.CallsWith("PATCH"))
		o := clitest.Fixture{API: f}.Run(t, append([]string{"source", "metadata", "cam-1"}, strings.Fields(args)...)...)
		calls := f.CallsWith("PATCH")
		if want == "" {
			if o.Code != command.ExitUsage || len(calls) != before {
				t.Errorf("%s: exit %d, %s", args, o.Code, o.Stderr)
			}
			continue
		}
		if o.Code != 0 || len(calls) != before+1 || calls[before] != "PATCH /v1/sources/cam-1/mappings/node-1 "+want {
			t.Errorf("%s: exit %d %s; sent %v", args, o.Code, o.Stderr, calls[before:])
		}
	}
}
