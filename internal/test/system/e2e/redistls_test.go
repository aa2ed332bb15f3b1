//go:build e2e

package e2e

import (
	"maps"
	"net/http"
	"os"
	"strings"
	"testing"
)

// redisTLS gives the agents a certificate for Redis, and switches clusters to it.
// The agents use TLS already, with the authority in dir.
func redisTLS(t *testing.T, byTLS *http.Client, dir string) {
	if err := os.Link(dir+"/tls.key", dir+"/ca.key"); err != nil {
		t.Fatal(err)
	}
	output(t, os.Getenv("E2E_BINARY"), "certs", "localhost", "--dir", dir)
	must(t, "-n", namespace, "create", "secret", "tls", "framedb-redis-tls", "--cert="+dir+"/localhost_redis.crt", "--key="+dir+"/localhost_redis.key")
	inProduction(t, byTLS, "overlays/production+redis-tls")

	switchRedisTLS(t, "secure", "3")
	switchRedisTLS(t, "secure-one", "1")
}

// switchRedisTLS switches a running cluster to TLS and back, with the same pods and the same data.
func switchRedisTLS(t *testing.T, name, members string) {
	agent := strings.TrimSpace(must(t, "-n", namespace, "get", "pods", "-l", "app=framedb-agent", "--field-selector", "spec.nodeName=node1", "-o", "name"))
	cluster := func(args ...string) {
		t.Helper()
		must(t, append([]string{"-n", namespace, "exec", agent, "--", "framedb", "cluster"}, args...)...)
	}
	redis := func(command string) string {
		t.Helper()
		script := `REDISCLI_AUTH=$(cat /etc/framedb/redis-password) redis-cli ` + command
		return strings.TrimSpace(must(t, "-n", namespace, "exec", name+"-redis-node-0", "-c", "redis", "--", "sh", "-c", script))
	}
	cluster("create", name, "--replicas", members, "--wait", "3m")
	defer cluster("remove", name, "--yes")
	pods := podUIDs(t, name)
	redis("set frame kept")
	for _, step := range []struct{ flag, via string }{{"--tls=true", "--tls --insecure "}, {"--tls=false", ""}} {
		cluster("update", name, step.flag, "--wait", "5m")
		if got := redis(step.via + "get frame"); got != "kept" {
			t.Errorf("after %s the frame is %q", step.flag, got)
		}
		if got := redis(step.via + "-p 26379 ping"); got != "PONG" {
			t.Errorf("after %s Sentinel answers %q", step.flag, got)
		}
	}
	if !maps.Equal(pods, podUIDs(t, name)) {
		t.Error("a pod was replaced")
	}
}
