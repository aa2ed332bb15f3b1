package links_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestConfirmAllPassesOnlyUnchangedFiles(t *testing.T) {
	t.Parallel()
	s3, folder := s3test.Start(t), linktest.NewOrigin(t)
	s3.MakeBucket("lake")
	for _, name := range []string{"changed", "gone", "same"} {
		s3.Write("lake", "raw/"+name, []byte(name))
		folder.WriteAll(map[string]string{name: name})
	}

	a := apitest.StartWithOrigin(t, s3client.Target{
		Name: "lake", Endpoint: s3.Endpoint, Bucket: "lake", AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile, Insecure: true,
	})
	a.Bucket("corpus", mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0"))
	a.Link("corpus", "disk/", folder.Path)
	a.Link("corpus", "s3/", "lake:raw/")

	scanned := []objects.Info{{Key: "unlinked/same"}}
	must(t, a.Buckets.Catalog(t.Context(), "corpus", func(c bodies.Catalog) error {
		entries, err := c.List(t.Context(), "", "", 10)
		for _, e := range entries {
			scanned = append(scanned, e.Info)
		}
		return err
	}))

	wantConfirmed := func(want ...objects.Key) {
		t.Helper()
		isConfirmed := a.Buckets.Links().ConfirmAll(t.Context(), "corpus", scanned)
		maps.DeleteFunc(isConfirmed, func(_ objects.Key, hasStamp bool) bool { return !hasStamp })
		if got := slices.Sorted(maps.Keys(isConfirmed)); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	s3.Write("lake", "raw/changed", []byte("CHANGED"))
	s3.Remove("lake", "raw/gone")
	folder.WriteAll(map[string]string{"changed": "again"})
	folder.Remove("gone")
	wantConfirmed("disk/same", "s3/same")

	s3.Kill()
	wantConfirmed("disk/same")
}
