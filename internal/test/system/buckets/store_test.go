package buckets

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// Only the database knows the bodies, so the removal must start it again.
func TestStoreIsEmptiedAfterAnOutageAndARestart(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("bodies")

	a := agenttest.New(t)
	config := filepath.Join(a.Dir, "agent.yaml")
	text := fmt.Sprintf("stores:\n- {name: s3, endpoint: '%s', bucket: bodies, access_key_file: %s, secret_key_file: %s, insecure: true}\n",
		s3.Endpoint, s3.AccessKeyFile, s3.SecretKeyFile)
	agenttest.Must(t, os.WriteFile(config, []byte(text), 0o600))
	a.Env = []string{"FRAMEDB_CONFIG=" + config}
	a.StartReady()

	a.Framedb("apply --dry-run -f "+agenttest.File(t, "buckets: [{name: corpus, node_tag: node-1, store: s3}]"), 0, "create bucket corpus")
	a.Framedb("apply -f "+agenttest.File(t, "buckets: [{name: corpus, node_tag: node-1, store: s4}]"), 2, `the agent has no store "s4"`)

	a.Change(http.MethodPost, "/v1/buckets?wait=2m", `{"name": "corpus", "store": "s3"}`)
	_, _, err := a.Request(http.MethodPut, "/v1/framedbs/corpus/objects/a", nil, bytes.NewReader(testkit.Noise("a", 200_000)))
	agenttest.Must(t, err)
	if got := s3.Keys("bodies", ""); len(got) != 2 {
		t.Fatalf("got the keys %v, want the marker and a body", got)
	}

	s3.Kill()
	a.Change(http.MethodDelete, "/v1/storage/corpus?wait=0s", "")
	a.AwaitOutput("storage info corpus", 0, "--keep-data")

	a.PowerOff()
	s3.Restart()
	a.StartReady()
	a.AwaitStorageGone("corpus")
	if got := s3.Keys("bodies", ""); len(got) != 0 {
		t.Errorf("got the keys %v, want none", got)
	}
}
