package clusters

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const declared = `clusters:
- {name: no, node_tag: 010, max_memory: 1GiB, settings: {hz: 20, appendfsync: no}, metadata: {team: "<a&b>"}}
- {name: spare, node_tag: 010, max_memory: 0}
storage:
- framedb_id: archive
  node_tag: 010
  external: {address: "%s"}
  parameters: {tidb: {max_connections: 100}}
  password_file: secrets/archive.password
mappings:
- {source_id: 010, cluster: no, metadata: {sizes: [608x608], groups: true, id: 12345678901234567890}}
- {source_id: door, cluster: spare}
ingestions:
- {source_id: 010, retention: {bytes: 64MiB}}
- {source_id: door, target: archive}
groups:
- {group: recorder, sources: [door, "0*"], keep_last: 30}
`

const reduced = `clusters: [{name: no, node_tag: 010}]
mappings: [{source_id: door, cluster: no, metadata: {ref_count: 2}}]
`

// deployment is an agent with the tag 010.
type deployment struct {
	*testing.T
	agent *agenttest.Agent
}

func start(t *testing.T) deployment {
	d := deployment{t, agenttest.Start(t, "FRAMEDB_NODE_TAG=010")}
	testkit.Until(t, "the node has its tag", testkit.Holds(func() bool { return strings.Contains(d.run(0, "", "node", "list", "-o", "json"), `"010"`) }))
	return d
}

// run checks a command's exit code and that it prints want. It returns stdout.
func (d deployment) run(code int, want string, args ...string) string {
	d.Helper()
	var stdout, stderr strings.Builder
	root := cli.NewRoot("test")
	root.SetArgs(append(args, "--addr", d.agent.SocketAddr()))
	root.SetOut(&stdout)
	root.SetErr(&stderr)
	if got := cli.Execute(d.Context(), root); got != code || !strings.Contains(stdout.String()+stderr.String(), want) {
		d.Fatalf("%v: want exit %d and %q, got exit %d:\n%s%s", args, code, want, got, &stdout, &stderr)
	}
	return stdout.String()
}

func TestApplyAndExportRoundTrip(t *testing.T) {
	t.Parallel()
	database, err := net.Listen("tcp", "127.0.0.1:0") // only the instance's settings matter, so it never gets ready
	if err != nil {
		t.Fatal(err)
	}
	defer database.Close()
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		os.MkdirAll(filepath.Dir(path), 0o700)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	first, second := start(t), start(t)
	text := fmt.Sprintf(declared, database.Addr())
	file := write("typed.yaml", "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n"))

	first.run(2, `archive.password" is missing`, "apply", "-f", file)
	write("secrets/archive.password", "first-secret\n")
	first.run(2, `line 18: group "bad"`, "apply", "-f", write("bad.yaml", text+"- {group: bad}\n"))
	first.run(0, "8 changes planned", "apply", "-f", file, "--dry-run")
	if got := first.run(0, "", "export"); got != "{}\n" {
		t.Fatalf("refused files and a dry run have left:\n%s", got)
	}

	first.run(0, "8 changes made", "apply", "-f", file, "--wait", "0")
	first.run(0, "0 changes made, 8 unchanged", "apply", "-f", file, "--prune")
	exported := first.run(0, "write it into secrets/archive.password", "export")
	if strings.Contains(exported, "first-secret") || !strings.Contains(exported, "max_memory: 1GiB") || !strings.Contains(exported, "max_memory: 0") {
		t.Fatalf("exported:\n%s", exported)
	}
	file = write("exported.yaml", exported)
	second.run(0, "8 changes made", "apply", "-f", file, "--wait", "0")
	if again := second.run(0, "", "export"); again != exported {
		t.Fatalf("the first export:\n%s\nthe second:\n%s", exported, again)
	}
	second.run(0, "0 changes made", "apply", "-f", write("exported.json", second.run(0, "", "export", "-o", "json")), "--prune")

	write("secrets/archive.password", "second-secret\n")
	edited := strings.NewReplacer("  parameters: {tidb: {max_connections: 100}}\n", "", "keep_last: 30", "spread: yes", "64MiB", "1MiB").Replace(text)
	file = write("edited.yaml", edited)
	second.run(0, "update storage archive: parameters, password", "apply", "-f", file, "--wait", "0")
	second.run(0, "0 changes made", "apply", "-f", file)

	file = write("reduced.yaml", reduced)
	first.run(4, "group recorder, storage archive, cluster spare", "apply", "-f", file, "--prune")
	if again := first.run(0, "", "export"); again != exported {
		t.Fatalf("a refused --prune has left:\n%s", again)
	}
	first.run(0, "  settings.hz: \"20\" -> (not set)\nupdate mapping door/010: cluster, metadata\n  cluster: \"spare\" -> \"no\"\n", "apply", "-f", file, "--prune", "--delete-data")
	first.run(0, "0 changes made, 2 unchanged", "apply", "-f", file, "--prune")
}

func TestApplyDeletesFramesOnlyOnRequest(t *testing.T) {
	t.Parallel()
	const text = `clusters: [{name: mem, node_tag: 010}]
mappings: [{source_id: gate, cluster: mem, metadata: {groups: true}}]
groups: [{group: slow, sources: [gate], keep_last: 500}]
`
	d, file := start(t), filepath.Join(t.TempDir(), "framedb.yaml")
	apply := func(code int, want, text string, flags ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		d.run(code, want, append([]string{"apply", "-f", file}, flags...)...)
	}
	c, err := client.New(client.Config{Addrs: []string{d.agent.SocketAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	awaitWaiting := func(want int64) {
		t.Helper()
		testkit.Until(t, fmt.Sprint(want, " frames wait"), testkit.Holds(func() bool {
			list, _ := c.Groups(t.Context(), "")
			return len(list.Groups) == 1 && len(list.Groups[0].Sources) == 1 && list.Groups[0].Sources[0].Waiting == want
		}))
	}
	apply(0, "3 changes made", text)
	awaitWaiting(0)
	for n := range uint64(20) {
		if _, err := c.WriteFrame(t.Context(), wire.NewFrameKey("gate", 0, 0, n), "1x1", "", 1, []byte("bgr")); err != nil {
			t.Fatal(err)
		}
	}
	awaitWaiting(20)

	d.run(2, "no source can match", "group", "create", "typo", "gate-*, door-*")
	d.run(2, "no source can match", "group", "update", "slow", "“gate*”")
	omitted := strings.Replace(text, ", keep_last: 500", "", 1)
	apply(4, "keep_last: 500 -> 1\n  keep_last deletes 19 waiting frames", omitted)
	apply(0, "need --delete-data", omitted, "--dry-run")
	apply(4, "retention.frames deletes 15 frames", text+"ingestions: [{source_id: gate, retention: {frames: 5}}]")
	apply(0, "keep_last: 500 -> 20", strings.Replace(text, "500", "20", 1))
	awaitWaiting(20)
	apply(0, "deletes 19 waiting frames", omitted, "--delete-data")
	awaitWaiting(1)
}
