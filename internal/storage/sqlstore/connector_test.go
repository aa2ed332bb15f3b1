package sqlstore_test

import (
	"database/sql"
	"database/sql/driver"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
)

func TestConnectorSendsBytesOnlyToMariaDB(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t).Database()

	for want, connect := range map[string]func(string) (driver.Connector, error){
		"binary":  sqlstore.Connector,
		"utf8mb4": sqlstore.TextConnector,
	} {
		connector, err := connect(dsn)
		wantSuccess(t, err)
		db := sql.OpenDB(connector)

		var server, got string
		wantSuccess(t, db.QueryRow("SELECT VERSION(), @@character_set_client").Scan(&server, &got), db.Close())
		if !strings.Contains(server, "MariaDB") {
			want = "utf8mb4"
		}
		if got != want {
			t.Errorf("%s: got the character set %s, want %s", server, got, want)
		}
	}
}
