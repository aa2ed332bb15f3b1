package buckets_test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestStoreThatLagsDamagesNothing(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	b := newInStore(t, buckettest.StartDatabase(t), true)
	b.proxy.Fail(s3test.Lag(func(string) bool { return true }))
	ctx, data := t.Context(), testkit.Noise("a", bodies.MaxInline+1)

	noError(t, b.service.Stores().Check(ctx, "ceph"))
	store := b.ready()
	_, err := store.Put(ctx, "a", bytes.NewReader(data), objects.PutOptions{})
	noError(t, err)

	got, _, err := store.ReadAll(ctx, "a", int64(len(data)))
	if err != nil || !bytes.Equal(got, data) {
		t.Fatalf("got %d bytes and %v, want the object", len(got), err)
	}

	// A reader that leaves before the absence has lasted marks nothing.
	b.s3.Remove(s3Bucket, storePrefix+b.NameOf(t, "a").String())
	brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	_, _, err = store.ReadAll(brief, "a", int64(len(data)))
	if marks := b.count("SELECT COUNT(*) FROM framedb_damage"); wire.CodeOf(err) != wire.CodeTimeout || marks != 0 {
		t.Errorf("got %v and %d marks, want a timeout and none", err, marks)
	}

	impatient := b.ready(func(bucket *bodies.Bucket) { bucket.Lag = lag.NewWaiter(50 * time.Millisecond) })
	_, _, err = impatient.ReadAll(ctx, "a", int64(len(data)))
	buckettest.WantWords(t, err, wire.CodeCorrupt, "is missing in store ceph")
	if marks := b.count("SELECT COUNT(*) FROM framedb_damage"); marks != 1 {
		t.Errorf("got %d marks after a lasting absence, want one", marks)
	}
}

func TestStoreThatOutlastsADeadlineGivesATimeout(t *testing.T) {
	t.Parallel()
	hooks := &buckettest.HookedStore{}
	b := buckettest.New(t, buckettest.StartDatabase(t), hooks.Install)
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", buckettest.BodySize))

	brief, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	hooks.OnOpen = func(bodies.Section, func() (io.ReadCloser, error)) (io.ReadCloser, error) {
		<-brief.Done()
		return nil, brief.Err()
	}

	_, _, err := b.ReadAll(brief, "a", buckettest.BodySize)
	buckettest.WantErrorCode(t, "a read past its deadline", err, wire.CodeTimeout)
}

func TestStoreIsRefusedIfItHidesThatAKeyIsMissing(t *testing.T) {
	t.Parallel()
	b := newInStore(t, nil, true)

	// So AWS answers a key without s3:ListBucket.
	b.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		key := strings.TrimPrefix(r.URL.Path, "/"+s3Bucket+"/")
		isDenied := r.Method == http.MethodGet && len(b.s3.Keys(s3Bucket, key)) == 0
		if isDenied {
			s3test.Refuse(w, 403, "AccessDenied", "")
		}
		return isDenied
	})

	buckettest.WantWords(t, b.service.Stores().Check(t.Context(), "ceph"), wire.CodeInvalidArgument, "s3:ListBucket")
	if got := b.keys(); len(got) != 0 {
		t.Errorf("got the keys %v, want none", got)
	}
}
