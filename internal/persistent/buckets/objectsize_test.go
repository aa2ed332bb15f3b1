package buckets_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestObjectSizeDependsOnTheInstance(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		instance *wire.PersistentInstance
		limit    int64
		remedy   string
	}{
		"a cluster": {nil, objects.MaxSize, "use a bucket"},
		"rows":      {&wire.PersistentInstance{}, objects.MaxSize, "use a bucket"},
		"a bucket":  {buckettest.RowOn("n1"), objects.MaxBucketSize, "split the file"},
	} {
		if got := buckets.MaxObjectSize(c.instance); got != c.limit {
			t.Errorf("%s: got the limit %d, want %d", name, got, c.limit)
		}
		noError(t, buckets.CheckObjectSize(c.instance, c.limit))

		err := buckets.CheckObjectSize(c.instance, c.limit+1)
		if wire.CodeOf(err) != wire.CodeTooLarge || !strings.Contains(fmt.Sprint(err), c.remedy) {
			t.Errorf("%s: got %v, want too_large with %q", name, err, c.remedy)
		}
	}
}
