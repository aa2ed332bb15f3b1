//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/lib/serverid"
)

func TestClusterNamesAreRefusedAtOnce(t *testing.T) {
	t.Parallel()
	must(t, "-n", namespace, "create", "secret", "generic", "shop-redis", "--from-literal=redis-password=theirs")
	t.Cleanup(func() { must(t, "-n", namespace, "delete", "secret", "shop-redis") })

	for name, want := range map[string]string{"shop": "there is a Secret shop-redis", "4k": "does not begin with a letter"} {
		_, err := api("POST", "/v1/clusters?wait=0s", fmt.Sprintf(`{"name": %q, "node_tag": %q, %s}`, name, tag, sized(1)))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", name, err, want)
		}
	}
}

func TestPodsRunUnderAQuotaAndNameTheirCluster(t *testing.T) {
	t.Parallel()
	const name = "cluster-quota"
	quota := file(t, `apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: limited}
value: 0
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: limited, namespace: framedb}
spec:
  hard: {limits.memory: 8Gi}
  scopeSelector: {matchExpressions: [{scopeName: PriorityClass, operator: In, values: [limited]}]}
`)
	must(t, "apply", "-f", quota)
	t.Cleanup(func() { must(t, "delete", "-f", quota) })

	createWith(t, name, sized(1)+`, "enable_metrics": true, "kubernetes": {"priority_class": "limited"}`)
	eventually(t, 3*time.Minute, name+" is ready", ready(name, 1))

	for _, port := range []string{"6379", "26379"} {
		info, err := application("node1", "-h", memberHost(name, name+"-redis-node-0"), "-p", port, "info", "server")
		if err != nil {
			t.Fatal(err)
		}
		if err := serverid.CheckRedis(info, "another"); !errors.Is(err, serverid.ErrForeign) {
			t.Errorf("port %s: got %v, want another cluster's client to refuse\n%s", port, err, info)
		}
	}
}
