package sqlstore_test

import (
	"crypto/x509"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestServerCAVerifiesDatabase(t *testing.T) {
	t.Parallel()
	authority := certstest.New(t)
	files := authority.Agent(t.TempDir(), func(c *x509.Certificate) { c.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)} })
	db := mysqltest.Start(t, "--ssl-cert="+files.Cert, "--ssl-key="+files.Key)
	server := sqlstore.Server{Address: net.JoinHostPort(db.Host, strconv.Itoa(db.Port)), User: "root", Database: "secure", TLS: true, CA: authority.PEM()}
	backend, err := sqlstore.OpenServer(t.Context(), server, sqlstore.Config{})
	if err != nil {
		t.Fatal(err)
	}
	backend.Close()
	server.CA = certstest.New(t).PEM()
	if _, err := sqlstore.OpenServer(t.Context(), server, sqlstore.Config{Patience: 1}); err == nil || !strings.Contains(err.Error(), "unknown authority") {
		t.Errorf("with another authority: %v", err)
	}
}
