//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestCorrectedImageReplacesACrashingMember gives the agents an image in which Sentinel runs and Redis cannot start.
// A Redis that starts and exits is sometimes seen running, and then gets an ordinary restart.
func TestCorrectedImageReplacesACrashingMember(t *testing.T) {
	const name, right, wrong = "cluster-image", "localhost/redis:debian", "localhost/redis:crashes"
	importImageWithoutRedis(t, wrong)

	createWith(t, name, `"replicas": 3, "quorum": 2`)
	eventually(t, 4*time.Minute, name+" is ready", ready(name, 3))
	writeFrame(t, name, 3)

	t.Cleanup(func() { setRedisImage(t, right) })
	setRedisImage(t, wrong)
	eventually(t, 4*time.Minute, "a Redis crashes beside its Sentinel", func() error {
		const containers = `jsonpath={range .items[*].status.containerStatuses[*]}{.name} {.image} {.started} {.lastState.terminated.exitCode};{end}`
		got, err := kubectl("-n", namespace, "get", "pods", "-l", "release="+name, "-o", containers)
		if err == nil && !strings.Contains(got, fmt.Sprintf("redis %[1]s false 128;sentinel %[1]s true", wrong)) {
			err = fmt.Errorf("got the containers %s", got)
		}
		return err
	})

	setRedisImage(t, right)
	eventually(t, 4*time.Minute, "the member is replaced", func() error {
		images, err := kubectl("-n", namespace, "get", "pods", "-l", "release="+name, "-o", "jsonpath={..image}")
		if err != nil || strings.Contains(images, wrong) {
			return fmt.Errorf("got the images %s, %v; want only %s", images, err, right)
		}
		return ready(name, 3)()
	})
	awaitFrame(t, name)
}

func importImageWithoutRedis(t *testing.T, image string) {
	t.Helper()
	programs := os.Getenv("KUBELAB_CACHE") + "/deb/usr/bin/"
	archive := filepath.Join(t.TempDir(), "image.tar")
	output(t, "lab/image.sh", image, archive, programs+"redis-server:/usr/bin/redis-sentinel", programs+"redis-cli")
	changeImages(t, "import", archive)
}

// changeImages runs a command of ctr images on each node.
func changeImages(t *testing.T, args ...string) {
	t.Helper()
	for i := range nodeIPs() {
		node(t, append([]string{"exec", strconv.Itoa(i + 1), "ctr", "-n", "k8s.io", "images"}, args...)...)
	}
}

func setRedisImage(t *testing.T, image string) {
	t.Helper()
	must(t, "-n", namespace, "set", "env", "daemonset/framedb-agent", "FRAMEDB_REDIS_IMAGE="+image)
	must(t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=5m")
}
