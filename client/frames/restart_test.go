package frames_test

import (
	"testing"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// Redis restarts at the same address, so the Sentinels report no change of master.
func TestPlainClientFollowsRestart(t *testing.T) {
	t.Parallel()
	for name, socket := range map[string]bool{"unix socket": true, "TCP": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster := redistest.StartCluster(t, 1)
			members := cluster.Members("c1")
			if !socket {
				members[0].Socket = ""
			}
			c := open(t, frames.Config{}, members)
			ping := func() error {
				rdb, err := c.Redis(t.Context())
				if err == nil {
					err = rdb.Ping(t.Context()).Err()
				}
				return err
			}
			if err := ping(); err != nil {
				t.Fatal(err)
			}
			cluster.Servers[0].Kill()
			cluster.Servers[0].Restart()
			if err := ping(); err != nil {
				t.Errorf("first command after the restart: %v", err)
			}
		})
	}
}
