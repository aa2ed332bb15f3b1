package client_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestObjectsLearnTheActiveAddressBeforeTheirLocationExpires(t *testing.T) {
	t.Parallel()
	db := mysqltest.Start(t)
	first, second := redistest.NewProxy(t, db.Endpoint).Address(), redistest.NewProxy(t, db.Endpoint).Address()

	var active atomic.Pointer[string]
	active.Store(&first)
	agent := newFakeAgent(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/credentials") {
			ok(wire.Credentials{Password: redistest.Password})(w, r)
			return
		}

		row := wire.PersistentInstance{ID: "corpus"}
		row.External = &wire.ExternalStorage{Address: first, Fallbacks: second, User: wire.DefaultStorageUser, Database: wire.DefaultDatabase}
		row.Status.URL = "mysql://" + *active.Load()
		ok(row)(w, r)
	})

	c := newClient(t, client.Config{RetryFor: time.Minute}, agent)
	store, err := c.Objects(t.Context(), "corpus")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Put(t.Context(), "k", strings.NewReader("v"), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	client.KeepLocation(c, "corpus")

	active.Store(&second)
	testkit.Eventually(t, func() error {
		if place, err := c.Locate(t.Context(), "corpus"); err != nil || place.Address != second {
			return fmt.Errorf("got %s and %v, want %s", place.Address, err, second)
		}
		return nil
	})
}
