package clusters

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

func TestClusterUpdateEndsAndKeepsTheData(t *testing.T) {
	t.Parallel()
	scaleTo := func(n int) string { return fmt.Sprintf("scale c --replicas %d --quorum %d", n, n/2+1) }

	for members, scaled := range map[int]int{1: 3, 3: 1} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			t.Parallel()
			a := agenttest.Start(t)
			a.Framedb(fmt.Sprintf("cluster create c --node-tag node-1 --replicas %d", members), 0)
			content := strings.Repeat("x", 3<<20)
			a.Framedb("object put c/kept "+agenttest.File(t, content), 0)

			// This agent has no certificate for Redis.
			for _, refused := range []string{
				`{"tls": true}`, `{"across_nodes": true}`, `{"quorum": 4}`, `{"replicas": 0}`,
				`{"kubernetes": {"storage_size": "1Gi"}}`, `{"settings": {"port": "1"}}`, `{"settings": {"hz": "fast"}}`,
			} {
				if status, answer := a.Call(http.MethodPatch, "/v1/clusters/c?wait=0s", refused); status < http.StatusBadRequest {
					t.Fatalf("%s: got %d and %v, want a refusal", refused, status, answer)
				}
			}

			// Each command waits until the cluster is ready with the change.
			for _, change := range []string{
				"update c --backup", "update c --metrics", "update c --metrics=false",
				"update c --down-after 30s", "update c --failover-timeout 40s", "update c --parallel-syncs 2",
				"update c --set hz=20", "update c --unset hz", "update c --metadata {}",
				"update c --max-memory 2MiB", "update c --max-memory 0", "update c --max-memory-policy allkeys-lru",
				scaleTo(scaled), "update c --backup=false", scaleTo(members),
			} {
				a.Framedb("cluster "+change, 0)

				_, got, err := a.Request(http.MethodGet, "/v1/framedbs/c/objects/kept", nil, nil)
				if err != nil || string(got) != content+"\n" {
					t.Fatalf("after %q: got %d bytes and %v, want the object", change, len(got), err)
				}
			}
		})
	}
}

func TestClusterUpdateSwitchesTLSAndKeepsTheData(t *testing.T) {
	t.Parallel()
	authority := certstest.New(t)
	files := authority.Redis(t.TempDir())
	env := append(agenttest.TLSEnv(authority.Agent(t.TempDir())), "FRAMEDB_REDIS_TLS_CERT_FILE="+files.Cert, "FRAMEDB_REDIS_TLS_KEY_FILE="+files.Key)
	a := agenttest.Start(t, env...)

	for name, members := range map[string]int{"one": 1, "three": 3} {
		a.Framedb(fmt.Sprintf("cluster create %s --node-tag node-1 --replicas %d", name, members), 0)
		a.Framedb("object put "+name+"/kept "+agenttest.File(t, "content"), 0)

		for _, flag := range []string{"--tls", "--tls=false"} {
			a.Framedb("cluster update "+name+" "+flag, 0)
			a.Framedb("object get "+name+"/kept -", 0, "content")
		}
	}
}
