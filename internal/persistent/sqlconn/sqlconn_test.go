package sqlconn

import (
	"context"
	"crypto/x509"
	"database/sql"
	"database/sql/driver"
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestRouteBreaksConnectionsAndVerifiesEachName(t *testing.T) {
	t.Parallel()
	authority := certstest.New(t)
	files := authority.Agent(t.TempDir(), func(c *x509.Certificate) { c.IPAddresses, c.DNSNames = []net.IP{net.IPv4(127, 0, 0, 1)}, nil })
	server := mysqltest.Start(t, "--ssl-cert="+files.Cert, "--ssl-key="+files.Key)
	byName := strings.Replace(server.Address(), "127.0.0.1", "localhost", 1)

	route := NewRoute(server.Address())
	login := Login{Address: byName, User: "root", TLS: true, CA: authority.PEM()}
	cfg := route.Lead(login.Config())
	cfg.Logger = &mysql.NopLogger{}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		t.Fatal(err)
	}
	db := sql.OpenDB(SyncReads(connector))
	defer db.Close()

	var wait int
	if err := db.QueryRow("SELECT @@wsrep_sync_wait").Scan(&wait); err != nil || wait != 7 {
		t.Fatalf("got wsrep_sync_wait %d and %v, want 7", wait, err)
	}

	// The open connection ends, and the certificate lacks the name of the next address.
	route.Move(byName)
	testkit.Until(t, "the name is refused", testkit.Holds(func() bool {
		_, wrongName := errors.AsType[x509.HostnameError](db.Ping())
		return wrongName
	}))
}

// plainConn is a connection to a server without Galera's variables.
type plainConn struct {
	driver.Connector
	driver.Conn
	statements int
}

func (c *plainConn) Connect(context.Context) (driver.Conn, error) { return c, nil }

func (c *plainConn) ExecContext(context.Context, string, []driver.NamedValue) (driver.Result, error) {
	c.statements++
	return nil, &mysql.MySQLError{Number: unknownVariable}
}

func TestSyncReadsAsksAPlainServerOnce(t *testing.T) {
	server := &plainConn{}
	connector := SyncReads(server)
	for range 2 {
		if _, err := connector.Connect(t.Context()); err != nil || server.statements != 1 {
			t.Errorf("got %v after %d statements, want a connection after 1", err, server.statements)
		}
	}
}

func TestJudgeGalera(t *testing.T) {
	for _, c := range []struct {
		provider, cluster, state, ready string
		isNode                          bool
		err                             error
	}{
		{"", "", "", "", false, nil},
		{"", "Disconnected", "", "OFF", false, nil},
		{"Galera", "Primary", "4", "ON", true, nil},
		{"Galera", "Primary", "2", "ON", true, ErrNotSynced},
		{"Galera", "Primary", "4", "OFF", true, ErrNotSynced},
		{"Galera", "non-Primary", "0", "OFF", true, ErrNotPrimary},
	} {
		isNode, err := judgeGalera(map[string]string{
			"wsrep_provider_name": c.provider, "wsrep_cluster_status": c.cluster, "wsrep_local_state": c.state, "wsrep_ready": c.ready,
		})
		if isNode != c.isNode || !errors.Is(err, c.err) {
			t.Errorf("%+v: got %v and %v", c, isNode, err)
		}
	}
}
