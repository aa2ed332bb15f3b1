package clusters

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/client/wire"
)

func TestClusterSettingsAreReadFromFile(t *testing.T) {
	t.Parallel()
	f := newFakeAPI(t)
	f.Answer("POST /v1/clusters", clitest.Cluster("cameras", wire.PhaseReady))
	create := func(text string) clitest.Outcome {
		path := filepath.Join(t.TempDir(), "cluster.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return clitest.Fixture{API: f}.Run(t, "cluster", "create", "cameras", "-f", path, "--parallel-syncs", "2", "--set", "hz=20")
	}
	for text, want := range map[string]string{
		"":                              "no settings",
		"\nkubernetes: {label: {}}":     `line 2: kubernetes: unknown field "label"`,
		"kubernetes: {labels: {a: []}}": "kubernetes.labels: give a single value",
		"max_memory: 4GiBs":             `max_memory: "4GiBs" is not a size`,
		"quorum: 1\n---\nreplicas: 2":   "put all settings into one",
		`{"quorum":1} {"replicas":2}`:   "put all settings into one",
		"backup: true\nbackup: false":   "line 2",
		`{"quorum":1,"quorum":2}`:       "already set",
	} {
		if o := create(text); o.Code == 0 || !strings.Contains(o.Stderr, want) {
			t.Errorf("%q: exit %d: %s", text, o.Code, o.Stderr)
		}
	}
	o := create("\ufeff---\r\nreplicas: 3\r\nparallel_syncs: 1\r\nsettings: {timeout: '5'}\r\nkubernetes:\r\n  tolerations:\r\n  - key: gpu\r\n---\r\n")
	const want = `"parallel_syncs":2,"settings":{"hz":"20","timeout":"5"},"kubernetes":{"tolerations":[{"key":"gpu"}]}}`
	if got := f.CallsWith("POST"); len(got) != 1 || !strings.HasSuffix(got[0], want) || !strings.Contains(got[0], `"replicas":3,"quorum":2`) {
		t.Errorf("exit %d %s: sent %v", o.Code, o.Stderr, got)
	}
}

func TestSettingsFileKeepsLiteralText(t *testing.T) {
	t.Parallel()
	u, err := parseSettings([]byte("backup: yes\nmax_memory: 1GiB\nsettings: {hz: 20, appendfsync: no, timeout: null}\nkubernetes: {labels: {rack: 010}}"))
	got, _ := json.Marshal(u)
	const want = `{"backup":true,"max_memory":1073741824,"settings":{"appendfsync":"no","hz":"20","timeout":null},"kubernetes":{"labels":{"rack":"010"}}}`
	if err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestSettingsFileAcceptsJSONEscapes(t *testing.T) {
	t.Parallel()
	u, err := parseSettings([]byte(`{"max_memory": 8589934592, "metadata": {"a\/b": "\ud83c\udfa8"}}`))
	if err != nil || *u.MaxMemory != 8<<30 || string(u.Metadata) != `{"a/b":"🎨"}` {
		t.Errorf("got %+v, %v", u, err)
	}
}

func FuzzParseSettings(f *testing.F) {
	f.Add([]byte("backup: true\nkubernetes: {tolerations: [{key: a}]}"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if u, err := parseSettings(text); err == nil {
			if _, err := json.Marshal(u); err != nil {
				t.Errorf("accepted settings cannot be sent: %v", err)
			}
		}
	})
}
