//go:build replicated

package replicated

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// startSiteWithStore creates a bucket on Galera and SeaweedFS. The agents cache nothing, so each get reaches the store.
func startSiteWithStore(t *testing.T) (*site, *s3test.Seaweed) {
	weed := s3test.StartSeaweed(t, s3test.SeaweedConfig{Volumes: 3, Copies: 2})
	weed.MakeBucket("bodies")

	config := filepath.Join(t.TempDir(), "agent.yaml")
	text := fmt.Sprintf("object_cache: 0\nstores:\n- {name: weed, endpoint: '%s', bucket: bodies, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		weed.Endpoint, weed.AccessKeyFile, weed.SecretKeyFile)
	agenttest.Must(t, os.WriteFile(config, []byte(text), 0o600))

	return startSite(t, "bucket create --store weed", "FRAMEDB_CONFIG="+config), weed
}

// startReader gets acknowledged objects at random. stop returns the first failure.
func startReader(t *testing.T, store *objects.Store, w *writer) (stop func() error) {
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error, 1)

	go func() {
		var err error
		for err == nil && retry.Sleep(ctx, 100*time.Millisecond) {
			acknowledged, _ := w.progress()
			err = readBack(store, w, rand.N(acknowledged))
		}
		result <- err
	}()

	return func() error {
		cancel()
		return <-result
	}
}

func readBack(store *objects.Store, w *writer, n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), testkit.PollTimeout)
	defer cancel()

	want := w.content(n)
	got, _, err := store.ReadAll(ctx, w.key(n), int64(len(want)))
	if err != nil || !bytes.Equal(got, want) {
		return fmt.Errorf("%s: got %d bytes and %v, want its %d bytes", w.key(n), len(got), err, len(want))
	}
	return nil
}

func TestBucketSurvivesAnAgentADatabaseNodeAndAVolumeServer(t *testing.T) {
	s, weed := startSiteWithStore(t)
	owner, others := s.ownerAndOthers()
	ws := startWriters(t, s.stores(others[0], others[1]))
	ws.awaitPuts()
	stopReader := startReader(t, ws.all[1].store, ws.all[0])

	node := s.activeNode()
	owner.LoseDisk()
	node.LoseDisk()
	weed.DestroyVolume(0)

	ws.awaitPuts()
	agenttest.Must(t, stopReader())
	ws.verify()

	// Only a new owner can remove the bucket.
	others[0].Change(http.MethodDelete, "/v1/storage/"+corpus+"?wait=0s", "")
	others[0].AwaitStorageGone(corpus)
	for left := range weed.Client.ListObjects(t.Context(), "bodies", minio.ListObjectsOptions{Recursive: true}) {
		t.Errorf("got the key %q and %v after the removal, want none", left.Key, left.Err)
	}
}
