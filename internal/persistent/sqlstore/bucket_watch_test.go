package sqlstore_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestWatchReadsEachRowFewTimes(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	ctx, server := t.Context(), mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0")
	keys := treeKeys(100, 100)

	dsn := server.Database()
	b, db := open(t, dsn, sqlstore.Config{Bucket: newBucketConfig()}), plain(t, dsn)
	if !strings.Contains(b.Limits().Engine, "MariaDB") {
		t.Skip("the count of reads is MariaDB's")
	}
	putAll(t, b, keys)
	catalog := sqlstore.CatalogOf(b)

	watches := map[string]func(prefix string){
		"from now": func(prefix string) {
			_, err := catalog.WatchFromNow(ctx, prefix)
			wantSuccess(t, err)
		},
		"the existing objects": func(prefix string) {
			reported := 0
			for puts := (bodies.Puts{HasMore: true}); puts.HasMore; reported += len(puts.Puts) {
				var err error
				puts, err = catalog.PutsAfter(ctx, prefix, puts.Next)
				wantSuccess(t, err)
			}
			if reported != len(keys) {
				t.Errorf("prefix %q: got %d objects, want %d", prefix, reported, len(keys))
			}
		},
	}

	for name, watch := range watches {
		for _, prefix := range []string{"", "0"} {
			mustExec(t, db, "UPDATE framedb_objects SET seq = NULL")

			before := rowReads(t, db)
			watch(prefix)
			if read, most := rowReads(t, db)-before, 5*len(keys); read > most {
				t.Errorf("%s, prefix %q: got %d reads, want at most %d", name, prefix, read, most)
			}
		}
	}
}
