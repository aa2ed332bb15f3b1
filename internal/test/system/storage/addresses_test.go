package storage

import (
	"context"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// Two proxies stand for two nodes of one database. internal/test/system/replicated has real ones.
func TestExternalDatabaseFailsOverAndStays(t *testing.T) {
	t.Parallel()
	db := mysqltest.Start(t)
	first, second := redistest.NewProxy(t, db.Endpoint), redistest.NewProxy(t, db.Endpoint)
	a := agenttest.Start(t)
	a.Framedb("storage create corpus --external "+first.Address()+","+second.Address(), 0)

	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()
	store, err := a.Client().Objects(ctx, "corpus")
	agenttest.Must(t, err)
	_, err = store.Put(ctx, "before", strings.NewReader("x"), objects.PutOptions{})
	agenttest.Must(t, err)

	first.Hang(true)
	_, err = store.Put(ctx, "during", strings.NewReader("x"), objects.PutOptions{})
	agenttest.Must(t, err)
	a.AwaitOutput("status", 0, "cannot fall back on "+first.Address()+": it does not answer")

	// The reason goes once the restarted agent has seen that both are healthy.
	a.Kill()
	first.Hang(false)
	a.StartReady()
	testkit.Eventually(t, testkit.Holds(func() bool {
		return a.Storage("corpus")["status"].(map[string]any)["address_reason"] == nil
	}))
	a.Framedb("storage update corpus --exclusive", 0, "ready", "mysql://"+second.Address())
	a.Framedb("export", 0, "fallbacks:", second.Address())
	a.Framedb("object ls corpus", 0, "before", "during")
}

func TestExternalInstanceIsReadyAfterAgentRestart(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	a.Framedb("storage create corpus --external "+mysqltest.Start(t).Address(), 0)

	a.Kill()
	a.StartReady()
	a.Framedb("storage update corpus --exclusive", 0, "ready")
}
