package buckets_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestBodyThatCannotBeDeletedHoldsUpNoOther(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	b := newInStore(t, buckettest.StartDatabase(t), true)
	store := b.ready()

	b.announce(8)
	locked := bodies.Name{0xff}.String() // the first of them
	b.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		isLocked := r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, locked)
		if isLocked {
			s3test.Refuse(w, http.StatusForbidden, "AccessDenied", "")
		}
		return isLocked
	})
	wantOnlyTheLocked := func() {
		t.Helper()
		if keys, rows := b.keys(), b.count("SELECT COUNT(*) FROM framedb_uploads WHERE dead < 2"); len(keys) != 2 || rows != 1 {
			t.Errorf("got the keys %v and %d rows, want the marker, and the locked body with its row", keys, rows)
		}
	}

	_, err := store.Sweep(t.Context(), objects.SweepAges{})
	noError(t, err)
	wantOnlyTheLocked()

	noError(t, buckettest.PutNoise(t.Context(), store, "a", bodies.MaxInline+1))
	buckettest.WantWords(t, b.remove(), wire.CodeUnavailable, locked)
	wantOnlyTheLocked()

	b.proxy.Fail(nil)
	noError(t, b.remove())
}
