package buckets_test

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestOlderBucketInSQLiteKeepsListingItsForeignRows(t *testing.T) {
	t.Setenv("FRAMEDB_TEST_ENGINE", "sqlite")
	b := buckettest.New(t, nil)
	for _, key := range []string{"a/1", "b/1", "c"} {
		b.Write(t, key, []byte("theirs"))
	}
	_, err := b.DB.Exec("DELETE FROM framedb_check WHERE id = 2")
	noError(t, err)

	for _, isForeign := range []bool{true, false} {
		page, err := b.List(t.Context(), objects.ListOptions{Delimiter: "/"})
		if err != nil || len(page.Folders) != 2 || len(page.Objects) != 1 || page.Objects[0].Foreign != isForeign {
			t.Errorf("got %+v and %v, want two folders and a row that is foreign: %v", page, err, isForeign)
		}

		_, err = b.Sweep(t.Context(), objects.DefaultSweepAges())
		noError(t, err)
	}
}
