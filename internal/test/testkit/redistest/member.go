package redistest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// StartMemberOf starts a Redis that package serverid takes for a member of the cluster.
func StartMemberOf(t testing.TB, cluster wire.ClusterName) *Server {
	t.Helper()
	dir := proctest.TempDir(t)
	config := filepath.Join(dir, serverid.PodDir(cluster), "redis.conf")
	if err := os.MkdirAll(filepath.Dir(config), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(config, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	s := &Server{t: t}
	s.run(dir, "redis-server", config, "--bind", localhost, "--dir", dir, "--save", "", "--requirepass", Password)
	return s
}
