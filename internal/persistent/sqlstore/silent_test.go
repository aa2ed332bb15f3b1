package sqlstore_test

import (
	"bytes"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// freezingConn calls freeze before it sends a COMMIT.
type freezingConn struct {
	net.Conn
	freeze func()
}

func (c freezingConn) Write(p []byte) (int, error) {
	if bytes.HasSuffix(p, []byte("COMMIT")) {
		c.freeze()
	}
	return c.Conn.Write(p)
}

func TestPutOutlastsTheLockOfAFrozenClient(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dsn := mysqltest.Start(t).Database()
	healthy := objects.New(open(t, dsn, sqlstore.Config{}))

	isFrozen, thawed := make(chan struct{}), make(chan struct{})
	freeze := sync.OnceFunc(func() {
		close(isFrozen)
		<-thawed
	})
	freezingDSN := wrappedDSN(t, dsn, func(conn net.Conn) net.Conn { return freezingConn{conn, freeze} })
	frozen := objects.New(open(t, freezingDSN, sqlstore.Config{}))

	ifNew := objects.PutOptions{Condition: objects.Condition{IfAbsent: true}}
	late := make(chan error, 1)
	go func() {
		_, err := frozen.Put(t.Context(), "key", strings.NewReader("late"), ifNew)
		late <- err
	}()
	<-isFrozen

	_, err := healthy.Put(t.Context(), "key", strings.NewReader("healthy"), ifNew)
	close(thawed)
	if err != nil {
		t.Errorf("the healthy client: got %v, want success", err)
	}
	if err := <-late; err == nil {
		t.Error("the frozen client: got success, want an error")
	}

	if got, _, err := healthy.ReadAll(t.Context(), "key", 100); err != nil || string(got) != "healthy" {
		t.Errorf("got %q and %v, want the healthy client's bytes", got, err)
	}
}
