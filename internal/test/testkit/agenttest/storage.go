package agenttest

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Storage returns the agent's description of a persistent instance, or nil if it does not exist.
func (a *Agent) Storage(id string) map[string]any {
	a.T.Helper()
	status, answer := a.Call(http.MethodGet, "/v1/storage/"+id, "")
	if status == http.StatusNotFound {
		return nil
	}
	if status != http.StatusOK {
		a.T.Fatalf("GET /v1/storage/%s: %d %v", id, status, answer)
	}
	return answer
}

// AwaitDatabase waits until the instance's latest generation is ready on MariaDB. It returns the
// login with this password.
func (a *Agent) AwaitDatabase(id, password string) sqlstore.Server {
	a.T.Helper()
	return sqlstore.Server{Address: a.AwaitEngine(id, wire.EngineMariaDB).Host, User: "root", Password: password, Database: "framedb"}
}

// AwaitEngine waits until the instance's latest generation is ready on this engine, and returns its URL.
func (a *Agent) AwaitEngine(id string, engine wire.Engine) (at *url.URL) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		row := a.Storage(id)
		status, _ := row["status"].(map[string]any)
		if status["phase"] != "ready" || status["observed_generation"] != row["generation"] {
			return fmt.Errorf("it is %v", row)
		}

		var err error
		at, err = url.Parse(fmt.Sprint(status["url"]))
		if err != nil || status["engine"] != string(engine) {
			return fmt.Errorf("it is %v, %v", row, err)
		}
		return nil
	})
	return at
}

// AwaitStorageGone waits until the agent's only persistent instance is completely removed.
func (a *Agent) AwaitStorageGone(id string) {
	a.T.Helper()
	testkit.Eventually(a.T, func() error {
		left, _ := os.ReadDir(filepath.Join(a.Dir, "storage"))
		if row := a.Storage(id); row != nil || len(left) > 0 {
			return fmt.Errorf("it is %v, and there is %v", row, left)
		}
		return nil
	})

	if pids := a.PIDs("mariadb"); len(pids) > 0 {
		a.T.Errorf("processes %v are left", pids)
	}
}

// WithObjects calls do with a store that uses the database directly.
func WithObjects(t testing.TB, server sqlstore.Server, do func(*objects.Store)) {
	t.Helper()
	var backend *sqlstore.Backend
	testkit.Eventually(t, func() (err error) { // the status may lag behind a restart of the server
		backend, err = sqlstore.OpenServer(t.Context(), server, sqlstore.Config{PoolSize: 1})
		return err
	})
	defer backend.Close()

	do(objects.New(backend))
}

// PutObject stores an object whose content is "the bytes of " and its key.
func PutObject(t testing.TB, server sqlstore.Server, key objects.Key) {
	t.Helper()
	WithObjects(t, server, func(store *objects.Store) {
		_, err := store.Put(t.Context(), key, strings.NewReader("the bytes of "+string(key)), objects.PutOptions{})
		Must(t, err)
	})
}

// ExpectObject checks an object that [PutObject] has stored.
func ExpectObject(t testing.TB, server sqlstore.Server, key objects.Key) {
	t.Helper()
	WithObjects(t, server, func(store *objects.Store) {
		r, err := store.Get(t.Context(), key, objects.GetOptions{})
		Must(t, err)
		defer r.Close()

		if got, err := io.ReadAll(r); err != nil || string(got) != "the bytes of "+string(key) {
			t.Fatalf("%s is %q, %v", key, got, err)
		}
	})
}
