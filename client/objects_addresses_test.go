package client_test

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/apitest"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestObjectsLearnTheActiveAddressBeforeTheirLocationExpires(t *testing.T) {
	t.Parallel()
	db := mysqltest.Start(t)
	first, second := redistest.NewProxy(t, db.Endpoint).Address(), redistest.NewProxy(t, db.Endpoint).Address()

	a := apitest.Start(t)
	external := &wire.ExternalStorage{Address: first, Fallbacks: second}
	a.Propose(state.CreateStorage{ID: "corpus", Spec: wire.StorageSpec{NodeTag: "node-1", External: external}})
	a.Propose(state.ChooseAddress{ID: "corpus", Generation: 1, Address: first})

	c := a.Client()
	putString(t, objectsOf(t, c, "corpus"), "k", "v")
	client.KeepLocation(c, "corpus")

	a.Propose(state.ChooseAddress{ID: "corpus", Generation: 1, FormerURL: "mysql://" + first, Address: second})
	polltest.Eventually(t, func() error {
		if place, err := c.Locate(t.Context(), "corpus"); err != nil || place.Address != second {
			return fmt.Errorf("got %s and %v, want %s", place.Address, err, second)
		}
		return nil
	})
}
