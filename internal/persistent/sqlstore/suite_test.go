package sqlstore_test

import (
	"database/sql"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

// TestMariaDBPassesStoreSuite runs the suite against MariaDB.
func TestMariaDBPassesStoreSuite(t *testing.T) {
	testkit.Slow(t)
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	objecttest.Run(t, suite(t, s.Database))
}

func suite(t *testing.T, database func() string) objecttest.Backend {
	probe := open(t, database(), sqlstore.Config{})
	l := probe.Limits()
	t.Logf("limits: %+v", l)
	return objecttest.Backend{
		Open: func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
			dsn := database()
			return objects.New(open(t, dsn, sqlstore.Config{})), rawSQL{DB: plain(t, dsn)}
		},
		Direct:  true,
		Limits:  []int64{int64(l.Chunk), int64(l.Row), int64(l.Batch)},
		Largest: int64(l.Batch) + 3<<20 + 7,
	}
}

func open(t testing.TB, dsn string, cfg sqlstore.Config) *sqlstore.Backend {
	t.Helper()
	c, err := sqlstore.Connector(dsn)
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Connector == nil {
		cfg.Connector = c
	}
	b, err := sqlstore.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

// plain is a database as an old client opens it.
func plain(t testing.TB, dsn string) *sql.DB {
	t.Helper()
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

type rawSQL = objecttest.SQL
