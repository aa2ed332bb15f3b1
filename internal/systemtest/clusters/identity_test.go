package clusters

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/polltest"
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

// remoteStore returns the store of a new program that connects as from another node.
func remoteStore(a *agenttest.Agent, id wire.FrameDBID) *objects.Store {
	a.T.Helper()
	api, err := client.New(client.Config{Addrs: []string{a.Addr()}, AddrsOnly: true, Password: a.Password(), RetryFor: polltest.Timeout})
	agenttest.Must(a.T, err)
	a.T.Cleanup(api.Close)

	store, err := api.Objects(a.T.Context(), id)
	agenttest.Must(a.T, err)
	return store
}

func putText(t testing.TB, store *objects.Store, key objects.Key) error {
	ctx, cancel := context.WithTimeout(t.Context(), polltest.Timeout)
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
			early, late := remoteStore(a, "alpha"), remoteStore(a, "alpha")
			agenttest.Must(t, errors.Join(putText(t, early, "first"), putText(t, late, "second")))

			a.Framedb(noun+" remove alpha --yes", 0)
			forgetFreedPorts(a)
			a.Framedb(noun+" create beta"+flags, 0)
			if err := putText(t, early, "refused"); !errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field != "framedb_id" {
				t.Errorf("a put into the removed instance: got %v, want ErrNotFound for framedb_id", err)
			}

			a.Framedb(noun+" create alpha"+flags, 0)
			agenttest.Must(t, errors.Join(putText(t, early, "early"), putText(t, late, "late")))
			wantKeys(t, remoteStore(a, "alpha"), "early late")
			wantKeys(t, remoteStore(a, "beta"), "")
		})
	}
}
