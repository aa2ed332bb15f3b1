//go:build e2e

package e2e

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

const chart = "../../../../deploy/helm/framedb"

// output runs a program and returns what it prints.
func output(t *testing.T, program string, args ...string) []byte {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, &stderr)
	}
	return out
}

func TestChartRendersTheObjectsOfKustomize(t *testing.T) {
	t.Parallel()
	const production = "--values " + chart + "/values-production.yaml"
	const video = "--values " + chart + "/values-video.yaml"
	const tokens = "--values " + chart + "/values-tokens.yaml"
	for _, c := range []struct{ namespace, kustomize, helm string }{
		{namespace, "", ""},
		{"elsewhere", "--image example/framedb:v9", "--set image=example/framedb:v9"},
		{namespace, "--overlay single", "--set expect=1,resources.requests.cpu=20m"},
		{namespace, "--component podmonitor", "--set podMonitor=true"},
		{namespace, "--component own-disk", "--set dataHostPath=/mnt/framedb/data,minFree=1GiB"},
		{namespace, "--component origin", `--set-json origins=[{"name":"files","persistentVolumeClaim":{"claimName":"framedb-origin","readOnly":true}}]`},
		{"elsewhere", "--component apply", "--set apply.file.buckets[0].name=corpus"},
		{"elsewhere", "", "--set networkPolicy=false,gossipSecret=framedb-gossip"}, // as --reuse-values may have them
		{namespace, "--component tokens", tokens},
		{namespace, "--overlay video", video},
		{namespace, "--overlay production", production},
		{namespace, "--overlay production --component video", production + " " + video},
		{namespace, "--overlay production --component redis-tls", production + " --set redisTLSSecret=framedb-redis-tls"},
		{"elsewhere", "--overlay production --component tokens --component podmonitor-tls", production + " " + tokens + " --set podMonitor=true"},
	} {
		want := objectsOf(t, output(t, os.Getenv("E2E_BINARY"), strings.Fields("deploy render --namespace "+c.namespace+" "+c.kustomize)...))
		got := objectsOf(t, output(t, "helm", strings.Fields("template framedb "+chart+" --namespace "+c.namespace+" "+c.helm)...))
		delete(want, "Namespace /"+c.namespace) // Helm needs it before it installs a chart
		dropWhatOnlyHelmHas(got, c.namespace)
		for _, objects := range []map[string]map[string]any{got, want} { // each has its own way to run the Job again
			job := mapAt(objects["Job "+c.namespace+"/framedb-apply"], "metadata")
			delete(job, "name")
			delete(job, "annotations")
		}

		if names := slices.Sorted(maps.Keys(got)); len(names) == 0 || !slices.Equal(names, slices.Sorted(maps.Keys(want))) {
			t.Fatalf("Helm %s renders %v, kustomize %v", c.helm, names, slices.Sorted(maps.Keys(want)))
		}
		for name := range want {
			if !reflect.DeepEqual(got[name], want[name]) {
				t.Errorf("%s: Helm %s renders\n%v\nand kustomize\n%v", name, c.helm, got[name], want[name])
			}
		}
	}
}

// dropWhatOnlyHelmHas removes the marks of a release, and the ConfigMap that a user of kustomize creates.
func dropWhatOnlyHelmHas(objects map[string]map[string]any, namespace string) {
	delete(objects, "ConfigMap "+namespace+"/framedb-apply")

	for _, o := range objects {
		delete(mapAt(o, "metadata", "annotations"), "helm.sh/resource-policy")
		for _, label := range []string{"helm.sh/chart", "app.kubernetes.io/instance", "app.kubernetes.io/managed-by", "app.kubernetes.io/version"} {
			delete(mapAt(o, "metadata", "labels"), label)
			delete(mapAt(o, "spec", "template", "metadata", "labels"), label)
		}
	}
}

// objectsOf decodes YAML documents. It sorts the lists whose order a kustomize patch decides.
// The key of the chart's Job lacks the hash in its name.
func objectsOf(t *testing.T, text []byte) map[string]map[string]any {
	t.Helper()
	all := map[string]map[string]any{}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var o map[string]any
		if err := documents.Decode(&o); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		if metadata, ok := o["metadata"].(map[string]any); ok {
			sortByName(o)
			in, _ := metadata["namespace"].(string)
			key := fmt.Sprintf("%s %s/%s", o["kind"], in, metadata["name"])
			all[applyHash.ReplaceAllString(key, "$1")] = o
		}
	}
}

var applyHash = regexp.MustCompile(`(/framedb-apply)-[0-9a-f]+$`)

func sortByName(value any) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			sortByName(item)
		}
	case map[string]any:
		for key, item := range v {
			if key == "env" || key == "volumes" || key == "volumeMounts" {
				slices.SortFunc(item.([]any), func(a, b any) int {
					return cmp.Compare(a.(map[string]any)["name"].(string), b.(map[string]any)["name"].(string))
				})
			}
			sortByName(item)
		}
	}
}

func TestChartTakesSizesWithAndWithoutUnits(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"goMemoryLimit: 1GiB":       "GOMEMLIMIT value:1GiB",
		"goMemoryLimit: 1.5Gi":      "GOMEMLIMIT value:1610612736",
		"goMemoryLimit: 2 GB":       "GOMEMLIMIT value:2000000000",
		"goMemoryLimit: 2000000000": "GOMEMLIMIT value:2000000000",
		"goMemoryLimit: 'off'":      "GOMEMLIMIT value:off",
		"minFree: 10GiB":            "FRAMEDB_STORAGE_MIN_FREE value:10GiB",
		"minFree: 5000000000":       "FRAMEDB_STORAGE_MIN_FREE value:5000000000",
		"minFree: 0":                "FRAMEDB_STORAGE_MIN_FREE value:0",
	} {
		objects := objectsOf(t, output(t, "helm", "template", "framedb", chart, "--namespace", namespace, "--values", file(t, values)))
		if pod := fmt.Sprint(objects["DaemonSet framedb/framedb-agent"]); !strings.Contains(pod, "name:"+want+"]") {
			t.Errorf("%s: got %s, want it to have %s", values, pod, want)
		}
	}
}

// The chart makes the ConfigMap that the component expects from its user.
func TestChartWritesTheConfiguration(t *testing.T) {
	t.Parallel()
	values := file(t, `
config:
  object_cache: 50000000000
  origins: [/mnt/nas]
origins: [{name: files, emptyDir: {}}]
volumes: [{name: keys, secret: {secretName: s3-keys}}]
volumeMounts: [{name: keys, mountPath: /etc/framedb/s3}]
`)
	objects := objectsOf(t, output(t, "helm", "template", "framedb", chart, "--namespace", namespace, "--values", values))

	text := objects["ConfigMap framedb/framedb-config"]["data"].(map[string]any)["agent.yaml"].(string)
	want := `{ "object_cache": 50000000000, "origins": [ "/origins/files", "/mnt/nas" ] }`
	if got := strings.Join(strings.Fields(text), " "); got != want {
		t.Errorf("got the file %s, want %s", got, want)
	}

	pod := fmt.Sprint(objects["DaemonSet framedb/framedb-agent"])
	for _, want := range []string{
		"name:FRAMEDB_CONFIG value:/etc/framedb/config/agent.yaml", "mountPath:/etc/framedb/config name:config",
		"configMap:map[name:framedb-config]", "mountPath:/etc/framedb/s3 name:keys", "secretName:s3-keys", "framedb/config:",
	} {
		if !strings.Contains(pod, want) {
			t.Errorf("got %s, want it to have %s", pod, want)
		}
	}
	if strings.Contains(pod, "FRAMEDB_ORIGINS") {
		t.Error("got FRAMEDB_ORIGINS, which hides the origins of the file")
	}
}

// installChart follows the manual's steps for Helm on nodes without a tag, and uninstalls the chart again.
func installChart(t *testing.T) {
	t.Helper()
	createAgentsNamespace(t)

	// The nodes share the developer's disk, of which less than the default of 20 % may be free.
	output(t, "helm", "install", "framedb", chart, "--namespace", namespace,
		"--set", agentImage+",listenOnNodeAddress=true,minFree=256MiB", "--values", originValues(t))
	awaitClosedAgents(t)
	useBuckets(t)
	removeBuckets(t)

	uninstall(t)
	checkSocketsAreKept(t)
	installWithTokensAndAFile(t)
	must(t, "delete", "namespace", namespace, "framedb-storage", "--timeout=120s") // fails unless both were kept
}

// uninstall returns when the agents are gone. Helm may return earlier in spite of --wait. The next install would then
// adopt the DaemonSet that is being deleted, and lose it.
func uninstall(t *testing.T) {
	t.Helper()
	output(t, "helm", "uninstall", "framedb", "--namespace", namespace, "--wait", "--cascade", "foreground")
	must(t, "-n", namespace, "wait", "--for=delete", "daemonset/framedb-agent", "--timeout=120s")
}

const (
	agentImage = "image=localhost/framedb:e2e"
	openAgents = agentImage + ",env." + openAPI
)

func createAgentsNamespace(t *testing.T) {
	t.Helper()
	must(t, "create", "namespace", namespace)
	must(t, "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=privileged")
}

// rollOut installs or upgrades a chart, and waits for its agents.
func rollOut(t *testing.T, verb, chart string, flags ...string) {
	t.Helper()
	output(t, "helm", append([]string{verb, "framedb", chart, "--namespace", namespace}, flags...)...)
	awaitAgents(t)
}
