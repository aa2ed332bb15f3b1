package process_test

import (
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/deploy/process"
)

// oddName has what Redis, MariaDB or a DSN treats in a special way.
const oddName = `ö "q" 'a' #1\n@(x):;=%z`

func inOddDirs(c *process.Config) {
	root := filepath.Dir(c.Dir)
	c.Dir, c.SocketDir = filepath.Join(root, oddName, "data"), filepath.Join(root, oddName)
}

// TestStorageInOddDirectory: a persistent instance starts, and starts again,
// wherever its files are.
func TestStorageInOddDirectory(t *testing.T) {
	b := newFixture(t, inOddDirs)
	seen := b.applyStorage(disk, storageSpec(), secret("first"))
	server := login(seen, "first")
	server.Socket = seen.Socket
	b.put(server, "a", "kept")
	b.killStorage(disk)
	seen = b.applyStorage(disk, storageSpec(), secret("first"))
	if seen.Socket != filepath.Join(b.cfg.SocketDir, "_disk-1.sock") {
		t.Errorf("its socket is %s", seen.Socket)
	}
	b.expect(server, "a", "kept")
}

// TestClusterInOddDirectory: Redis and Sentinel start, and are found again.
func TestClusterInOddDirectory(t *testing.T) {
	b := newFixture(t, inOddDirs)
	s := slow(2)
	s.Backup = true
	members := b.create("alpha", s)
	before := b.pids("alpha")
	b.open()
	b.apply("alpha", s)
	if after := b.pids("alpha"); len(after) != 4 || after["alpha-redis-node-0"] != before["alpha-redis-node-0"] {
		t.Errorf("%v became %v", before, after)
	}
	b.do(members[0].Redis, "SET", "k", "kept")
	b.kill("alpha", members[0].Redis, members[0].Sentinel, members[1].Redis, members[1].Sentinel)
	b.apply("alpha", s)
	b.synced("alpha", 2)
	if got := b.do(b.observe("alpha")[0].Redis, "GET", "k"); got != "kept" {
		t.Errorf("it holds %q", got)
	}
}
