package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
)

func TestConfigKeepsTextAsTyped(t *testing.T) {
	c, err := load(t, nil, nil, "\ufeffdata_dir: /x\r\nnode_name: 010\r\nnode_tag: [1.10, 010, \"8\", 1e3, yes]\r\nnamespace: 0123\r\nredis_port: 07000\r\ningest_spool_bytes: 1e9\r\ningest_sync_every: 0\r\nstorage_port: # none\r\n")
	if err != nil {
		t.Fatal(err)
	}
	if c.NodeName != "010" || !slices.Equal(c.NodeTags, []wire.NodeTag{"1.10", "010", "8", "1e3", "yes"}) || c.Namespace != "0123" || c.RedisPort != 7000 || c.IngestSpoolBytes != 1e9 {
		t.Errorf("%q %q %q %d %d", c.NodeName, c.NodeTags, c.Namespace, c.RedisPort, c.IngestSpoolBytes)
	}
	for line, key := range map[string]string{
		"redis_port: 6379.5": "redis_port", "ingest_sync_every: 1": "ingest_sync_every", "ingest_spill_after: 1.5": "ingest_spill_after", "redis_port: 12ab": "redis_port",
	} {
		_, err := load(t, nil, nil, line)
		if e := wire.AsError(err); err == nil || e.Field != key || !strings.Contains(e.Message, strings.Fields(line)[1]) {
			t.Errorf("%s: %v", line, err)
		}
	}
}

// TestDataDirectoryKeepsNodeName: an earlier version read 010 as the number 8.
func TestDataDirectoryKeepsNodeName(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, datadir.NameFile), []byte("8\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := load(t, nil, nil, "node_name: 010\ndata_dir: "+dir)
	if err != nil || c.NodeName != "8" || len(c.extra.Notes) != 1 || !strings.Contains(c.extra.Notes[0], `write node_name: "8"`) {
		t.Errorf("%q, %v, %q", c.NodeName, err, c.extra.Notes)
	}
	if c, err = load(t, nil, nil, "node_name: \"010\"\ndata_dir: "+dir); err != nil || c.NodeName != "010" {
		t.Errorf("a quoted name: %q, %v", c.NodeName, err)
	}
}

func TestConfigExpandsTilde(t *testing.T) {
	home, here := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(here)
	c, err := load(t, []string{"--data-dir=~/framedb"}, nil, "")
	if err != nil || c.DataDir != filepath.Join(home, "framedb") || len(c.extra.Notes) != 0 {
		t.Errorf("%s, %v, %q", c.DataDir, err, c.extra.Notes)
	}
	before := filepath.Join(here, "~", "framedb")
	if err := os.MkdirAll(before, 0o700); err != nil {
		t.Fatal(err)
	}
	c, err = load(t, nil, nil, "data_dir: ~/framedb")
	if err != nil || c.DataDir != before || len(c.extra.Notes) != 1 || !strings.Contains(c.extra.Notes[0], fmt.Sprintf("write data_dir: %q", before)) {
		t.Errorf("%s, %v, %q", c.DataDir, err, c.extra.Notes)
	}
}

func TestOldDataDirectoryKeepsFormerValues(t *testing.T) {
	path := t.TempDir()
	dir, err := datadir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close(false)
	if _, err := dir.NodeName("n"); err != nil {
		t.Fatal(err)
	}
	text := "namespace: 0123\ngossip_label: 1.10\nnode_tag: 010\ndata_dir: " + path
	c, err := load(t, nil, nil, text)
	if err != nil || c.Namespace != "0123" || len(c.extra.Notes) != 0 {
		t.Errorf("a new directory: %q, %q, %v", c.Namespace, c.extra.Notes, err)
	}
	if err := os.Remove(dir.Join(datadir.AsTypedFile)); err != nil {
		t.Fatal(err)
	}
	c, err = load(t, nil, nil, text)
	if err != nil || c.Namespace != "83" || c.GossipLabel != "1.1" || c.former.tags["010"] != "8" || !strings.Contains(fmt.Sprint(c.extra.Notes), `write namespace: "83"`) {
		t.Errorf("an old directory: %+v, %v", c, err)
	}
	if c, err = load(t, nil, []string{"FRAMEDB_NAMESPACE=0123"}, text); err != nil || c.Namespace != "0123" {
		t.Errorf("from the environment: %q, %v", c.Namespace, err)
	}
}

func TestConfigReadsCommentsAnchorsAndMarkers(t *testing.T) {
	if _, err := load(t, nil, nil, "# nothing yet\n"); err != nil {
		t.Errorf("only a comment: %v", err)
	}
	c, err := load(t, nil, nil, "---\ndata_dir: /x\nnode_name: &name 010\nnode_tag: [*name]\nsum_group_metrics: True\njoin:\n---\n")
	if err != nil || c.NodeName != "010" || !slices.Equal(c.NodeTags, []wire.NodeTag{"010"}) || !c.SumGroupMetrics {
		t.Errorf("%+v, %v", c, err)
	}
}
