package storage

import (
	"context"
	"database/sql"
	"errors"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// agentKills is how often the agent is killed during each kind of operation: put, delete
// and copy.
const agentKills = 8

// TestObjectsSurviveAgentKill kills the agent during puts, deletes and copies over REST.
// Acknowledged changes survive, and no partial objects or orphaned parts remain.
func TestObjectsSurviveAgentKill(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	p.Change(http.MethodPost, "/v1/clusters", `{"name": "mem", "node_tag": "node-1", "replicas": 1, "quorum": 1}`)
	p.Change(http.MethodPost, "/v1/storage", `{"framedb_id": "disk", "node_tag": "node-1"}`)
	server := p.AwaitDatabase("disk", p.Password())
	ledger := objecttest.NewLedger(t)
	restStores(p).Prepare(t)
	for round := 0; ledger.MinKills() < agentKills && round < 4*agentKills && !t.Failed(); round++ {
		killWhile(p, restStores(p), ledger)
		p.StartReady()
		ledger.Check(restStores(p), false)
	}
	pair := restStores(p)
	backend, err := sqlstore.OpenServer(t.Context(), server, sqlstore.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer backend.Close()
	pair.Stores[0] = objects.New(backend) // a REST client cannot sweep
	db, err := sql.Open("mysql", server.DSN())
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ledger.End(pair, objecttest.SQL{DB: db})
}

// killWhile kills the agent at a random time while the writers run.
func killWhile(p *agenttest.Agent, pair objecttest.Pair, ledger *objecttest.Ledger) {
	p.T.Helper()
	var stop atomic.Bool
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { pair.Write(p.T.Context(), ledger.Next(), &stop, ledger.Record) })
	<-time.After(20*time.Millisecond + rand.N(300*time.Millisecond)) // a random point, not a wait for something
	ledger.Killed(false, 0, 1)
	p.Kill()
	stop.Store(true)
}

// restStores returns REST stores for "disk" and "mem" once the agent can reach both.
func restStores(p *agenttest.Agent) objecttest.Pair {
	p.T.Helper()
	var pair objecttest.Pair
	var backends [2]*reststore.Backend
	ids := [2]wire.FrameDBID{"disk", "mem"}
	for i, id := range ids {
		backends[i] = reststore.New(reststore.Config{Base: "http://" + p.Addr(), HTTP: p.HTTP(), ID: id})
		pair.Stores[i] = objects.New(backends[i])
		testkit.Eventually(p.T, func() error {
			if _, err := pair.Stores[i].Stat(p.T.Context(), "nothing"); !errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field == "framedb_id" {
				return err
			}
			return nil
		})
	}
	pair.Copy = func(ctx context.Context, to int, key objects.Key, from int, source objects.Key) error {
		_, err := backends[to].CopyWithProgress(ctx, key, ids[from], source, objects.Condition{}, nil)
		return err
	}
	return pair
}
