package smoke

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Stored objects survive crashes of the agent and the database, and a password change.
func TestPersistentInstanceSurvivesCrashes(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.DebugLog)
	p.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk-1", "node_tag": "node-1"}`)
	server := p.AwaitDatabase("disk-1", p.Password())
	if _, answer := p.Call(http.MethodGet, "/v1/status", ""); !strings.Contains(fmt.Sprint(answer["members"]), "owned:1 ") {
		t.Errorf("its owner is not said to own it: %v", answer["members"])
	}
	agenttest.PutObject(t, server, "a")
	before := p.PIDs("mariadb")

	p.Kill()
	agenttest.ExpectObject(t, server, "a") // it does not need the agent
	p.StartReady()
	p.AwaitDatabase("disk-1", p.Password())
	if after := p.PIDs("mariadb"); len(before) != 1 || !slices.Equal(before, after) {
		t.Errorf("processes were %v and are %v", before, after)
	}

	if err := syscall.Kill(before[0], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, func() error {
		if now := p.PIDs("mariadb"); len(now) != 1 || now[0] == before[0] {
			return fmt.Errorf("processes %v run", now)
		}
		return nil
	})
	server = p.AwaitDatabase("disk-1", p.Password())
	agenttest.ExpectObject(t, server, "a")

	p.Change(http.MethodPatch, "/v1/storage/disk-1", `{"password": "another-one"}`)
	server = p.AwaitDatabase("disk-1", "another-one")
	agenttest.ExpectObject(t, server, "a")
	p.MustStop()
	if pids := p.PIDs("mariadb"); len(pids) != 1 {
		t.Errorf("with the agent ended processes %v run", pids)
	}
	p.StartReady()
	p.Change(http.MethodDelete, "/v1/storage/disk-1", "")
	p.AwaitStorageGone("disk-1")
	if strings.Contains(p.Log.All(), "another-one") {
		t.Error("the log tells the password")
	}
}
