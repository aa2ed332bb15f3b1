package clusters

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/forward"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// usualPorts makes an agent search from the default ports on, at a loopback address of its own.
const usualPorts = "FRAMEDB_REDIS_PORT=6379"

// forgetFreedPorts restarts the agent so that its next instance inherits the ports of a removed one.
func forgetFreedPorts(a *agenttest.Agent) {
	a.T.Helper()
	a.MustStop()
	agenttest.Must(a.T, os.RemoveAll(filepath.Join(a.Dir, "process", ".used-ports.json")))
	a.StartReady()
}

// newStore returns the store of a new program, which has cached no location.
func newStore(a *agenttest.Agent, id wire.FrameDBID) *objects.Store {
	a.T.Helper()
	store, err := a.Client().Objects(a.T.Context(), id)
	agenttest.Must(a.T, err)
	return store
}

func putText(t testing.TB, store *objects.Store, key objects.Key) error {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()
	_, err := store.Put(ctx, key, strings.NewReader("text"), objects.PutOptions{})
	return err
}

func wantKeys(t testing.TB, store *objects.Store, want string) {
	t.Helper()
	page, err := store.ListSorted(t.Context(), objects.ListOptions{})
	agenttest.Must(t, err)

	var keys []string
	for _, info := range page.Objects {
		keys = append(keys, string(info.Key))
	}
	if got := strings.Join(keys, " "); got != want {
		t.Errorf("got the keys %q, want %q", got, want)
	}
}

func TestStoreFollowsItsNameAndNotItsAddress(t *testing.T) {
	t.Parallel()
	for noun, flags := range map[string]string{"cluster": " --node-tag node-1 --replicas 1", "storage": " --node-tag node-1"} {
		t.Run(noun, func(t *testing.T) {
			t.Parallel()
			a := agenttest.Start(t, usualPorts)
			a.Framedb(noun+" create alpha"+flags, 0)
			if noun == "storage" { // the path of a socket has the instance's name, so only TCP can mislead
				agenttest.Must(t, os.Remove(a.RedisSocket("_alpha")))
			}
			early, late := newStore(a, "alpha"), newStore(a, "alpha")
			agenttest.Must(t, errors.Join(putText(t, early, "first"), putText(t, late, "second")))

			a.Framedb(noun+" remove alpha --yes", 0)
			forgetFreedPorts(a)
			a.Framedb(noun+" create beta"+flags, 0)
			if err := putText(t, early, "refused"); !errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field != "framedb_id" {
				t.Errorf("a put into the removed instance: got %v, want ErrNotFound for framedb_id", err)
			}

			a.Framedb(noun+" create alpha"+flags, 0)
			agenttest.Must(t, errors.Join(putText(t, early, "early"), putText(t, late, "late")))
			wantKeys(t, newStore(a, "alpha"), "early late")
			wantKeys(t, newStore(a, "beta"), "")
		})
	}
}

// The script gives its client of the cluster c the addresses of beta, as if beta had inherited them.
func TestPythonRefusesTheServersOfAnotherCluster(t *testing.T) {
	t.Parallel()
	a := agenttest.StartWithSource(t)
	a.Framedb("cluster create beta --node-tag node-1 --replicas 1", 0)

	const script = `
cluster = db._data.route("cam-1").cluster
(own,), (foreign,) = cluster.members, db._client.request("GET", "/v1/instances", query={"cluster": "beta"}).json()

def port():
    cluster.close()
    return int(cluster.run(lambda connection: connection.execute("CONFIG", "GET", "port"))[1])

cluster.set_members([foreign])
assert port() == own["port"], "a call must find the new members"

cluster.recheck = lambda: None
cluster.set_members([foreign, own])
assert port() == own["port"], "a foreign Sentinel must be skipped"

named = [(foreign["host"], foreign["port"])]
cluster._query_sentinels = lambda: named.pop() if named else (own["host"], own["port"])
assert port() == own["port"], "a foreign master must be refused"
`
	_, err := agenttest.Output(a.Python(t.Context(), script))
	agenttest.Must(t, err)
}

// While no agent runs, the forwarder's file lists addresses that another cluster has inherited.
func TestStableAddressRefusesTheServersOfAnotherCluster(t *testing.T) {
	t.Parallel()
	a := agenttest.Start(t)
	var own, foreign struct {
		Listen wire.Endpoint
		forward.Config
	}
	path := func(name string) string { return filepath.Join(a.ClusterDir(name), "forwarder.conf") }
	for name, file := range map[string]any{"alpha": &own, "beta": &foreign} {
		a.Framedb("cluster create "+name+" --node-tag node-1 --replicas 1", 0)
		text, err := os.ReadFile(path(name))
		agenttest.Must(t, errors.Join(err, json.Unmarshal(text, file)))
	}
	a.MustStop()

	own.Members, own.Sentinels = append(own.Members, foreign.Members...), foreign.Sentinels
	text, err := json.Marshal(own)
	agenttest.Must(t, errors.Join(err, os.WriteFile(path("alpha"), text, 0o600)))

	addr := net.JoinHostPort(own.Listen.Host, strconv.Itoa(own.Listen.Port))
	rdb := redis.NewClient(&redis.Options{Addr: addr, Password: a.Password(), Protocol: 2, ReadTimeout: testkit.PollTimeout})
	defer rdb.Close()
	if got, err := rdb.ConfigGet(t.Context(), "port").Result(); err != nil || got["port"] != strconv.Itoa(own.Members[0].Port) {
		t.Errorf("got %v, %v, want alpha's master at %v", got, err, own.Members[0])
	}
}

// The servers of data format 9 have no login for each other.
func TestLoginIsAddedToTheClusterOfARelease(t *testing.T) {
	_, release := agenttest.ReleaseOf(t, 9)
	t.Parallel()
	a := agenttest.New(t)
	a.Binary = release
	a.StartReady()
	a.Framedb("cluster create alpha --node-tag node-1 --replicas 1", 0)

	a.Deployment().Upgrade()
	testkit.Until(t, "the cluster gets its login", func() error {
		_, err := os.Stat(filepath.Join(a.ClusterDir("alpha"), "login.json"))
		return err
	})
}
