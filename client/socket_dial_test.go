package client

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// stallingContext advances synctest's clock during a dial, as if the process were not scheduled.
type stallingContext struct{ context.Context }

func (c stallingContext) Deadline() (time.Time, bool) {
	<-time.After(2 * contactTimeout)
	return c.Context.Deadline()
}

func TestDialSocketSurvivesAStall(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	synctest.Test(t, func(t *testing.T) {
		conn, err := dialSocket(stallingContext{t.Context()}, path)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	})
}
