package sqlstore_test

import (
	"database/sql"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestConnectorSendsBytesOnlyToMariaDB(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t).Database()

	connector, err := sqlstore.Connector(dsn)
	wantSuccess(t, err)
	db := sql.OpenDB(connector)

	var server, got string
	wantSuccess(t, db.QueryRow("SELECT VERSION(), @@character_set_client").Scan(&server, &got), db.Close())

	want := "utf8mb4"
	if strings.Contains(server, "MariaDB") {
		want = "binary"
	}
	if got != want {
		t.Errorf("%s: got the character set %s, want %s", server, got, want)
	}
}
