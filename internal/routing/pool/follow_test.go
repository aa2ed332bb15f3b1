package pool

import (
	"context"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestWaitingCallsFollowTheActiveAddress(t *testing.T) {
	t.Parallel()
	db := mysqltest.Start(t)
	a, b := redistest.NewProxy(t, db.Endpoint), redistest.NewProxy(t, db.Endpoint)
	locator := &fixedLocator{places: map[wire.FrameDBID]Place{}}
	activate := func(node *redistest.Proxy) {
		locator.set("corpus", Place{Kind: wire.KindStorage, Address: node.Address(), Addresses: a.Address() + "," + b.Address(),
			User: "root", Database: "framedb", Passwords: []string{""}})
	}
	p := New(Config{Locator: locator})
	defer p.Close()

	// The first put waits while the instance is opened, and the second on an open connection.
	for key, nodes := range []struct{ hung, next *redistest.Proxy }{{a, b}, {b, a}} {
		activate(nodes.hung)
		nodes.hung.Hang(true)
		nodes.next.Hang(false)

		ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
		defer cancel()
		result := make(chan error, 1)
		go func() {
			options := objects.PutOptions{Condition: objects.Condition{IfAbsent: true}}
			_, err := p.Store("corpus").Put(ctx, objects.Key(strconv.Itoa(key)), strings.NewReader("x"), options)
			result <- err
		}()
		testkit.Until(t, "the put waits", testkit.Holds(func() bool { return nodes.hung.Swallowed() > 0 }))

		activate(nodes.next)
		if err := <-result; err != nil {
			t.Fatalf("put %d: got %v, want it to succeed at the next address", key, err)
		}
	}
}
