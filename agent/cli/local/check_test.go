package local

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
)

func TestCheckPrintsEffectiveConfig(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"redis-server": "#!/bin/sh\necho Redis server v=7.0.15\n", "redis-sentinel": "#!/bin/sh\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	c, err := config.Load(Agent(nil, "").Flags(), []string{"FRAMEDB_DATA_DIR=" + dir + "/data"})
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := check(&out, c); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"data_dir: " + dir + "/data", "node_name: " + string(datadir.HostName()), "password_file: " + dir + "/data/password",
		"redis_server: " + dir + "/redis-server", "redis_sentinel: " + dir + "/redis-sentinel"} {
		if !strings.Contains(out.String(), line+"\n") {
			t.Errorf("%q is not in\n%s", line, &out)
		}
	}
	if err := os.WriteFile(dir+"/agent.yaml", []byte(out.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	if again, err := config.Load(Agent(nil, "").Flags(), []string{"FRAMEDB_CONFIG=" + dir + "/agent.yaml"}); err != nil || again.Socket != c.Socket {
		t.Errorf("what was printed does not load: %v", err)
	}

	if err := os.Mkdir(dir+"/data", 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(dir+"/data/node-name", []byte("kept\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.NodeName = "other"
	t.Setenv("PATH", "/nonexistent")
	err = check(&out, c)
	if err == nil || !strings.Contains(err.Error(), `belongs to node "kept"`) || !strings.Contains(err.Error(), "redis-server is not in PATH") {
		t.Errorf("got %v, want the name and the missing program told", err)
	}
}
