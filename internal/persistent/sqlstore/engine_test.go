package sqlstore_test

import (
	"testing"

	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestTablesAreInnoDBWhateverTheDefaultEngine(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t, "--default-storage-engine=Aria").Database()
	config := bodies.Bucket{ID: "corpus", Identity: "0123456789abcdef", Creating: true, Store: unreadBodies{}}
	_, err := open(t, dsn, sqlstore.Config{Bucket: &config}).Hidden(t.Context())
	wantSuccess(t, err)

	const query = "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE() AND engine <> 'InnoDB'"
	if got := number(t, plain(t, dsn), query); got != 0 {
		t.Errorf("got %d tables of another engine, want none", got)
	}
}
