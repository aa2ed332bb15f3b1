package storage

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
)

func TestObjectMoveRefusesOverlaps(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)

	for line, want := range map[string]string{
		"corpus/a corpus/a":                             "the same object",
		"corpus/a/b corpus/a/":                          "the same object",
		"cameras/a cameras-redis-node-1/a":              "the same object",
		"cameras-redis-node-0/a cameras-redis-node-1/a": "the same object",
		"corpus/a/ corpus/a/":                           "overlap",
		"corpus/a/ corpus/a/b/":                         "overlap",
		"corpus/a/b/ corpus/a/":                         "overlap",
		"corpus/a/ corpus/":                             "overlap",
		"cameras-redis-node-0/ cameras/b/":              "overlap",
		"corpus/a/ corpus/b":                            "with a slash",
		"./a corpus/a":                                  "no local path",
		"corpus/a corpus/..":                            "key",
	} {
		o := clitest.Fixture{API: f}.Run(t, strings.Fields("object mv "+line)...)
		if o.Code != command.ExitUsage || !strings.Contains(o.Stderr, want) {
			t.Errorf("%s: got exit %d and %q, want a refusal with %q", line, o.Code, o.Stderr, want)
		}
	}
}
