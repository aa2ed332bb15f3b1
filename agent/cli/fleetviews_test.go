package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestStatusFoldsFindingsOfOneKind(t *testing.T) {
	t.Parallel()
	var list []wire.Finding
	for i := range 26 {
		source := wire.SourceID(fmt.Sprintf("gate-%c", 'a'+i))
		unit := []string{"s", "min"}[i%2]
		list = append(list,
			wire.Finding{Source: source, What: fmt.Sprintf("source %s has sent nothing for %d %s", source, 30+i, unit)},
			wire.Finding{Source: source, What: fmt.Sprintf("the camera of source %s (rtsp://%s/...) is down on node node1: unreachable", source, source)})
	}
	list = append(list, wire.Finding{Source: "door", What: "the camera of source door (rtsp://door/...) is down on node node1: login refused"})

	f := newFakeAPI(t)
	f.Answer("GET /v1/findings", list)
	for _, c := range []struct {
		line, text string
		want       int
	}{
		{"status", "→", 7},
		{"status", "and 23 more of this kind", 2},
		{"status", "login refused", 1},
		{"status --all", "→", 53},
		{"status -o json", `"what"`, 53},
	} {
		o := clitest.Fixture{API: f}.Run(t, strings.Fields(c.line)...)
		if got := strings.Count(o.Stdout, c.text); got != c.want {
			t.Errorf("%s: got %q %d times, want %d:\n%s", c.line, c.text, got, c.want, o.Stdout)
		}
	}
}

func TestGroupListSumsUpManySources(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	list := wire.GroupList{Unread: []wire.UnreadSource{{Source: "door"}}}
	for i := range 30 {
		cluster, name := wire.ClusterName(fmt.Sprint("c", i)), wire.SourceID(fmt.Sprint("cam-", i))
		source := wire.GroupSource{Source: name, Consumer: "a", Remote: i < 4, Waiting: 2, LagMS: int64(100 * i), Acknowledged: 10, Lost: 1, NewestMS: int64(1100 * i)}
		list.Groups = append(list.Groups,
			wire.Group{Name: "detector", Cluster: cluster, Consumers: []wire.GroupConsumer{{ID: "a", Client: "pid 7", PinnedBytes: 3 << 20}}, Sources: []wire.GroupSource{source}},
			wire.Group{Name: recorded.Group(name), Cluster: cluster, Sources: []wire.GroupSource{{Source: name}}})
	}

	f := newFakeAPI(t)
	f.Answer("GET /v1/groups", list)

	want := `GROUP CLUSTERS SOURCES REMOTE CONSUMERS FPS LAG PENDING ACKED DROPPED FAILED LOST NOTES
		(recordings) 30 30 0 0 0.0 0 0 0 0 0 0 30 without a consumer (!)
		detector 30 30 4 1 0.0 60 (2.90 s) 0 300 0 0 30 2 silent, pid 7 keeps 3 MiB of shared memory (!)
		no group reads 1 source
		this sums up 61 rows; see them with --all, and fewer with --cluster`
	got := clitest.Fixture{API: f}.Run(t, "group", "list").Stdout
	if fmt.Sprint(strings.Fields(got)) != fmt.Sprint(strings.Fields(want)) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}

	got = clitest.Fixture{API: f}.Run(t, "group", "list", "--all").Stdout
	if strings.Count(got, " cam-") != 60 || !strings.Contains(got, " NOTES\n") || !strings.Contains(got, "detector reads 4 of 30 sources on another node") {
		t.Errorf("got\n%s\nwant each row, and the sources that are read on another node", got)
	}

	got = clitest.Fixture{API: f}.Run(t, "group", "list", "-o", "json").Stdout
	if n := strings.Count(got, `"cam-`); n != 60 {
		t.Errorf("got %d sources in JSON, want 60", n)
	}
}
