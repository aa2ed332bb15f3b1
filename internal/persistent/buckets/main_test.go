package buckets_test

import (
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// startDatabase starts a MariaDB that does not sync, because no test here cuts its power.
func startDatabase(t *testing.T) *mysqltest.Server {
	t.Helper()
	return mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
}
