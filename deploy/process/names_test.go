package process_test

import (
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/test/testkit"
)

// oddName has what Redis, MariaDB or a DSN treats in a special way.
const oddName = `ö "q" 'a' #1\n@(x):;=%z`

func inOddDirs(c *process.Config) {
	root := filepath.Dir(c.Dir)
	c.Dir, c.SocketDir = filepath.Join(root, oddName, "data"), filepath.Join(root, oddName)
}

// TestStorageDirectoryMayHaveSpecialCharacters: a persistent instance starts, and starts again,
// wherever its files are.
func TestStorageDirectoryMayHaveSpecialCharacters(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, inOddDirs)
	seen := fx.applyStorage(disk, storageSpec(), secret("first"))
	server := login(seen, "first")
	server.Socket = seen.Socket
	fx.put(server, "a", "kept")
	fx.killStorage(disk)
	seen = fx.applyStorage(disk, storageSpec(), secret("first"))
	if seen.Socket != filepath.Join(fx.cfg.SocketDir, "_disk-1.sock") {
		t.Errorf("its socket is %s", seen.Socket)
	}
	fx.expect(server, "a", "kept")
}

// TestClusterDirectoryMayHaveSpecialCharacters: Redis and Sentinel start, and are found again.
func TestClusterDirectoryMayHaveSpecialCharacters(t *testing.T) {
	testkit.Slow(t)
	fx := newFixture(t, inOddDirs)
	s := specWithoutFailover(2)
	s.Backup = true
	members := fx.create("alpha", s)
	before := fx.pids("alpha")
	fx.open()
	fx.apply("alpha", s)
	if after := fx.pids("alpha"); len(after) != 4 || after["alpha-redis-node-0"] != before["alpha-redis-node-0"] {
		t.Errorf("%v became %v", before, after)
	}
	fx.do(members[0].Redis, "SET", "k", "kept")
	fx.kill("alpha", members[0].Redis, members[0].Sentinel, members[1].Redis, members[1].Sentinel)
	fx.apply("alpha", s)
	fx.synced("alpha", 2)
	if got := fx.do(fx.observe("alpha")[0].Redis, "GET", "k"); got != "kept" {
		t.Errorf("it holds %q", got)
	}
}
