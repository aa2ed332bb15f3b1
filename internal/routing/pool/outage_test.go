package pool

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestPoolNamesAnInstanceThatDoesNotAnswer(t *testing.T) {
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	f := &fixedLocator{places: map[wire.FrameDBID]Place{}}
	p := New(Config{Locator: f, Patience: time.Nanosecond})
	defer p.Close()

	check := func(id wire.FrameDBID) {
		t.Helper()
		_, _, readErr := p.Store(id).ReadAll(t.Context(), "k", 1)
		_, statErr := p.Store(id).Exists(t.Context(), "k")

		for _, err := range []error{readErr, statErr} {
			if wire.CodeOf(err) != wire.CodeUnavailable || !strings.Contains(err.Error(), `instance "`+string(id)+`"`) {
				t.Errorf("%s: got %v (%s), want an ErrUnavailable that names the instance", id, err, wire.CodeOf(err))
			}
		}
	}

	f.set("open", storageAt(s))
	if _, err := p.Store("open").Exists(t.Context(), "k"); err != nil {
		t.Fatal(err)
	}
	s.Kill()
	check("open")

	// As for a frozen server, the kernel accepts connections, and nobody answers them.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	place := storageAt(s)
	place.Address, place.Socket = silent.Addr().String(), ""
	f.set("not-open", place)
	p.openTimeout = 20 * time.Millisecond
	check("not-open")
}
