package smoke

import (
	"bytes"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// A large object is a plain file on the bucket's node, whichever agent takes or gives it.
func TestBucketKeepsAFileOnItsNode(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 2, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	other, home := d.Agents[0], d.Agents[1]
	other.Change(http.MethodPost, "/v1/storage?wait=2m", `{"framedb_id": "corpus", "node_tag": "site", "bodies": {"node": "n2"}}`)
	agenttest.Must(t, d.CatchUp())

	const path = "/v1/framedbs/corpus/objects/a.bin"
	data := testkit.Noise("a", 300_000)
	_, _, err := other.Request(http.MethodPut, path, nil, bytes.NewReader(data))
	agenttest.Must(t, err)

	for _, agent := range d.Agents {
		if _, got, err := agent.Request(http.MethodGet, path, nil, nil); err != nil || !bytes.Equal(got, data) {
			t.Errorf("%s: got %d bytes and %v, want the %d that were put", agent.Name, len(got), err, len(data))
		}
	}

	folder := filepath.Join(home.Dir, "bodies")
	files := buckettest.Bodies(t, folder)
	if len(files) != 1 {
		t.Fatalf("got the files %v, want one", files)
	}
	if got, err := os.ReadFile(files[0]); err != nil || !bytes.Equal(got, data) {
		t.Errorf("got a file of %d bytes and %v, want the object", len(got), err)
	}

	other.Change(http.MethodDelete, "/v1/storage/corpus", "")
	home.AwaitStorageGone("corpus")
	testkit.Eventually(t, testkit.Holds(func() bool {
		left, err := os.ReadDir(folder)
		return err == nil && len(left) == 0
	}))
}
