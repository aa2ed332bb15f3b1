package sqlstore_test

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
	"github.com/framedb/framedb/internal/testkit/tiertest"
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

// freezingDSN returns a DSN whose connections are freezingConns.
func freezingDSN(t *testing.T, plain string, freeze func()) string {
	t.Helper()
	cfg, err := mysql.ParseDSN(plain)
	wantSuccess(t, err)

	network := cfg.Net
	cfg.Net = t.Name()
	mysql.RegisterDialContext(cfg.Net, func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return freezingConn{conn, freeze}, err
	})
	t.Cleanup(func() { mysql.DeregisterDialContext(cfg.Net) })

	return cfg.FormatDSN()
}

func TestPutOutlastsTheLockOfAFrozenClient(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	dsn := mysqltest.Start(t).Database()
	healthy := objects.New(open(t, dsn, sqlstore.Config{}))

	isFrozen, thawed := make(chan struct{}), make(chan struct{})
	frozen := objects.New(open(t, freezingDSN(t, dsn, sync.OnceFunc(func() {
		close(isFrozen)
		<-thawed
	})), sqlstore.Config{}))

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
