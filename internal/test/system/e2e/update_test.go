//go:build e2e && slow

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestClusterUpdateEndsAndKeepsTheDataOfPods(t *testing.T) {
	must(t, "label", "nodes", "--all", "framedb="+tag)
	createAgentsNamespace(t)
	installAgents(t)
	awaitDeployment(t, 1, 2, 3)

	for members, scaled := range map[int]int{1: 3, 3: 1} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			t.Parallel()
			c := newUpdatedCluster(t, fmt.Sprint("of-", members), members)
			c.changeEachSetting(t)
			c.scale(t, scaled)
			c.change(t, "update --backup=false")
		})
	}
}

// updatedCluster holds an object that each change must keep.
type updatedCluster struct {
	name    string
	members int
	content string
}

func newUpdatedCluster(t *testing.T, name string, members int) *updatedCluster {
	for i := range 4 { // a temporary member uses one up
		provideVolumeOf(t, name, fmt.Sprint(name, "-", i))
	}
	createWith(t, name, sized(members))
	eventually(t, 3*time.Minute, name+" is ready", ready(name, members))

	c := &updatedCluster{name: name, members: members, content: strings.Repeat("x", 3<<20)}
	mustAPI(t, "PUT", c.objectPath(), c.content)
	return c
}

func (c *updatedCluster) objectPath() string { return "/v1/framedbs/" + c.name + "/objects/kept" }

// changeEachSetting leaves TLS to redistls_test.go, whose agents have a certificate for Redis.
func (c *updatedCluster) changeEachSetting(t *testing.T) {
	for _, update := range []string{
		`{"tls": true}`, `{"across_nodes": true}`, `{"quorum": 4}`, `{"replicas": 0}`,
		`{"settings": {"port": "1"}}`, `{"settings": {"hz": "fast"}}`,
		`{"kubernetes": {"storage_size": "large"}}`, `{"kubernetes": {"labels": {"release": "other"}}}`,
	} {
		c.refuses(t, update)
	}

	pods := file(t, `kubernetes:
  storage_class: `+c.name+`
  storage_size: 512Mi
  priority_class: framedb-agent
  labels: {team: video}
  annotations: {note: mine}
  resources: {requests: {cpu: 10m}}
  tolerations: [{key: video, operator: Exists}]
  node_affinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: NotIn, values: [node1]}]}]
`)
	for _, flags := range []string{
		"--down-after 30s", "--failover-timeout 40s", "--parallel-syncs 2", "--set hz=20", "--unset hz", "--metadata {}",
		"--max-memory-policy allkeys-lru", "--max-memory-policy noeviction",
		// These replace the pods. The first limit is below the size of the data.
		"--max-memory 2MiB", "--max-memory 0 --metrics", "--metrics=false --file " + pods, "--backup",
	} {
		c.change(t, "update "+flags)
	}
}

func (c *updatedCluster) refuses(t *testing.T, update string) {
	t.Helper()
	path := "/v1/clusters/" + c.name + "?wait=0s"
	if _, err := api("PATCH", path, update); err == nil || !strings.Contains(err.Error(), path+": 4") {
		t.Fatalf("%s: got %v, want a refusal with 4xx", update, err)
	}
}

func (c *updatedCluster) scale(t *testing.T, members int) {
	t.Helper()
	c.members = members
	c.change(t, fmt.Sprintf("scale --replicas %d --quorum %d", members, members/2+1))
}

// change runs a command of framedb cluster, waits for its end, and reads the object.
func (c *updatedCluster) change(t *testing.T, command string) {
	t.Helper()
	start := time.Now()
	args := fmt.Sprintf("cluster %s %s --wait 8m --addr %s:5000", command, c.name, labNode(1).ip())
	output(t, os.Getenv("E2E_BINARY"), strings.Fields(args)...)
	returned := time.Since(start)

	eventually(t, 8*time.Minute, command+" reaches all pods", func() error {
		if err := ready(c.name, c.members)(); err != nil {
			return err
		}

		got, err := kubectl("-n", namespace, "get", "statefulset", c.name+"-redis-node", "-o", "jsonpath={.status.updatedReplicas} of {.status.replicas}")
		if err == nil && got != fmt.Sprint(c.members, " of ", c.members) {
			err = fmt.Errorf("got %s updated pods, want %d", got, c.members)
		}
		return err
	})

	if got := mustAPI(t, "GET", c.objectPath(), ""); string(got) != c.content {
		t.Fatalf("after %q: got %d bytes, want the object", command, len(got))
	}
	t.Logf("%s: returned after %v, and ended after %v", command, returned.Round(time.Second), time.Since(start).Round(time.Second))
}
