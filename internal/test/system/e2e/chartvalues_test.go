//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// These tests need Helm, but no lab: templates.sh runs them.

const (
	agentSet = "DaemonSet framedb/framedb-agent"
	applyJob = "Job framedb/framedb-apply"

	// allObjects are values with which each template renders something.
	allObjects = `
podMonitor: true
config: {log_level: debug}
apply: {file: {buckets: [{name: corpus}]}}
extraObjects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: mine}}]
`
)

// renderChart returns the objects of a chart with the content of a values file.
func renderChart(t *testing.T, chart, values string) map[string]map[string]any {
	t.Helper()
	return objectsOf(t, output(t, "helm", "template", "framedb", chart, "--namespace", namespace, "--values", file(t, values)))
}

// valueAt returns what a path of keys and indexes leads to, or nil.
func valueAt(value any, path ...any) any {
	for _, step := range path {
		switch step := step.(type) {
		case string:
			fields, _ := value.(map[string]any)
			value = fields[step]
		case int:
			items, _ := value.([]any)
			if step >= len(items) {
				return nil
			}
			value = items[step]
		}
	}
	return value
}

func mapAt(value any, path ...any) map[string]any {
	fields, _ := valueAt(value, path...).(map[string]any)
	return fields
}

func podSpecOf(workload map[string]any) map[string]any {
	return mapAt(workload, "spec", "template", "spec")
}

// checkValue compares a value and its type with a text in YAML.
func checkValue(t *testing.T, what string, got any, wantYAML string) {
	t.Helper()
	var want any
	if err := yaml.Unmarshal([]byte(wantYAML), &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %#v, want %#v", what, got, want)
	}
}

// copyChart copies the chart into a new directory.
func copyChart(t *testing.T, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(chart)); err != nil {
		t.Fatal(err)
	}
}

func TestChartLabelsEachObjectAndKeepsItsSelectors(t *testing.T) {
	t.Parallel()
	objects := renderChart(t, chart, allObjects+`
image: registry.example:5000/framedb:v1.2.3@sha256:0a
commonLabels: {team: 20000000, paid: true, release: "010", gone: null}
commonAnnotations: {note: "it's \"so\": {{ .Values }} # <b>\n- ü", helm.sh/resource-policy: delete}
podLabels: {team: video}
podAnnotations: {prometheus.io/port: 5000, prometheus.io/scrape: true}
serviceAccount: {annotations: {note: role, account: 123456789012}}
`)

	for name, o := range objects {
		for label, want := range map[string]string{
			"app.kubernetes.io/name": "framedb", "app.kubernetes.io/instance": "framedb", "app.kubernetes.io/version": "v1.2.3",
			"app.kubernetes.io/managed-by": "Helm", "team": `"20000000"`, "paid": `"true"`, "release": `"010"`, "gone": "null",
		} {
			checkValue(t, name+" "+label, valueAt(o, "metadata", "labels", label), want)
		}
		if valueAt(o, "metadata", "labels", "helm.sh/chart") == nil || valueAt(o, "metadata", "annotations", "note") == nil {
			t.Errorf("%s: got %v, want the chart's label and the annotation note", name, o["metadata"])
		}
	}

	checkValue(t, "a note", valueAt(objects[agentSet], "metadata", "annotations", "note"), `"it's \"so\": {{ .Values }} # <b>\n- ü"`)
	checkValue(t, "the namespace", valueAt(objects["Namespace /framedb-storage"], "metadata", "annotations", "helm.sh/resource-policy"), "keep")
	checkValue(t, "the account", valueAt(objects["ServiceAccount framedb/framedb"], "metadata", "annotations"),
		`{note: role, account: "123456789012", helm.sh/resource-policy: delete}`)

	pod := mapAt(objects[agentSet], "spec", "template", "metadata")
	checkValue(t, "the pod's labels", pod["labels"], `{app: framedb-agent, team: video, paid: "true", release: "010", app.kubernetes.io/name: framedb,
  app.kubernetes.io/instance: framedb, app.kubernetes.io/version: v1.2.3, app.kubernetes.io/managed-by: Helm}`)
	delete(mapAt(pod, "annotations"), "framedb/config")
	checkValue(t, "the pod's annotations", pod["annotations"], `{prometheus.io/port: "5000", prometheus.io/scrape: "true"}`)

	checkValue(t, agentSet, valueAt(objects[agentSet], "spec", "selector"), "matchLabels: {app: framedb-agent}")
	for _, name := range []string{"Service framedb/framedb", "Service framedb/framedb-agents"} {
		checkValue(t, name, valueAt(objects[name], "spec", "selector"), "app: framedb-agent")
	}
	checkValue(t, "the Job's pod", valueAt(objects[applyJob], "spec", "template", "metadata", "labels", "app"), "framedb-apply")
}

func TestChartTakesTheVersionFromTheImage(t *testing.T) {
	t.Parallel()
	for image, want := range map[string]string{
		"localhost:5000/framedb":                     "null",
		"framedb@sha256:0a":                          "null",
		"framedb:1.10":                               `"1.10"`,
		"framedb:_" + strings.Repeat("a", 61) + "-b": strings.Repeat("a", 61),
	} {
		objects := renderChart(t, chart, "image: "+image)
		checkValue(t, image, valueAt(objects[agentSet], "metadata", "labels", "app.kubernetes.io/version"), want)
	}
}

func TestChartQuotesANumberAsNamespace(t *testing.T) {
	t.Parallel()
	objects := objectsOf(t, output(t, "helm", "template", "7", chart, "--namespace", "42", "--values", file(t, allObjects)))

	checkValue(t, "the subject", valueAt(objects["ClusterRoleBinding /framedb-nodes"], "subjects", 0, "namespace"), `"42"`)
	checkValue(t, "the release", valueAt(objects["Job 42/framedb-apply"], "metadata", "labels", "app.kubernetes.io/instance"), `"7"`)
	for name, o := range objects {
		if _, isNumber := valueAt(o, "metadata", "namespace").(int); isNumber {
			t.Errorf("%s: got a number as its namespace, want text", name)
		}
	}
}

func TestChartSchedulesTheAgents(t *testing.T) {
	t.Parallel()
	const affinity = "{nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: a, operator: Exists}]}]}}}"
	objects := renderChart(t, chart, `
affinity: `+affinity+`
nodeSelector: {gpu: true, generation: 5}
tolerations: [{key: gpu, operator: Exists}]
priorityClassName: system-node-critical
updateStrategy: {type: OnDelete}
resources: {limits: {memory: 0.25Gi}}
`)

	pod := podSpecOf(objects[agentSet])
	checkValue(t, "affinity", pod["affinity"], affinity)
	checkValue(t, "nodeSelector", pod["nodeSelector"], `{gpu: "true", generation: "5"}`)
	checkValue(t, "tolerations", pod["tolerations"], "[{key: gpu, operator: Exists}]")
	checkValue(t, "priorityClassName", pod["priorityClassName"], "system-node-critical")
	checkValue(t, "a request above the limit", valueAt(pod, "containers", 0, "resources", "requests", "memory"), "0.25Gi")
	checkValue(t, "updateStrategy", valueAt(objects[agentSet], "spec", "updateStrategy"), "type: OnDelete")
	if class, exists := objects["PriorityClass /framedb-agent"]; exists {
		t.Errorf("got %v, want no class beside the named one", class)
	}

	objects = renderChart(t, chart, "updateStrategy: {rollingUpdate: {maxUnavailable: 10%}}")
	checkValue(t, "updateStrategy", valueAt(objects[agentSet], "spec", "updateStrategy"), "{type: RollingUpdate, rollingUpdate: {maxUnavailable: 10%}}")
}

func TestChartWritesEachVariableOnceAndBeforeItsUse(t *testing.T) {
	t.Parallel()
	text := output(t, "helm", "template", "framedb", chart, "--show-only", "templates/daemonset.yaml", "--values", file(t, `
listenOnNodeAddress: true
envFrom: [{secretRef: {name: proxy}}]
env:
  POD_IP: {valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  FRAMEDB_ADVERTISE: $(POD_IP)
  FRAMEDB_OBJECT_CACHE: 50000000000
  GOMEMLIMIT: {valueFrom: {resourceFieldRef: {resource: limits.memory}}}
  FRAMEDB_S3_LISTEN: ""
  ODD: "a: \"b\"\n'c' # d"
  SWITCH: false
`))
	var set map[string]any
	if err := yaml.Unmarshal(text, &set); err != nil { // objectsOf would sort the variables
		t.Fatal(err)
	}
	container := mapAt(podSpecOf(set), "containers", 0)
	checkValue(t, "envFrom", container["envFrom"], "[{secretRef: {name: proxy}}]")

	var names []string
	variables := map[string]any{}
	for _, item := range container["env"].([]any) {
		variable := mapAt(item)
		name := variable["name"].(string)
		delete(variable, "name")
		names, variables[name] = append(names, name), variable
	}
	if len(names) != len(variables) {
		t.Errorf("got %v, want each name once", names)
	}

	for name, want := range map[string]string{
		"POD_IP":               "valueFrom: {fieldRef: {fieldPath: status.podIP}}",
		"FRAMEDB_ADVERTISE":    "value: $(POD_IP)",
		"FRAMEDB_OBJECT_CACHE": `value: "50000000000"`,
		"GOMEMLIMIT":           "valueFrom: {resourceFieldRef: {resource: limits.memory}}",
		"FRAMEDB_S3_LISTEN":    `value: ""`,
		"ODD":                  `value: "a: \"b\"\n'c' # d"`,
		"SWITCH":               `value: "false"`,
	} {
		checkValue(t, name, variables[name], want)
	}
	for user, used := range map[string]string{"FRAMEDB_ADVERTISE": "POD_IP", "FRAMEDB_LISTEN": "FRAMEDB_ADVERTISE", "FRAMEDB_JOIN": "FRAMEDB_NAMESPACE"} {
		if slices.Index(names, user) < slices.Index(names, used) {
			t.Errorf("got %v, want %s before %s", names, used, user)
		}
	}
}

func TestChartAddsFurtherObjects(t *testing.T) {
	t.Parallel()
	objects := renderChart(t, chart, `
extraObjects:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: alerts, labels: {app: mine}}, data: {text: "{{ $labels.node }} is down"}}
- |
  apiVersion: v1
  kind: Secret
  metadata: {name: {{ .Release.Name }}-keys}
`)

	checkValue(t, "a map", valueAt(objects["ConfigMap /alerts"], "data", "text"), `"{{ $labels.node }} is down"`)
	checkValue(t, "its own label", valueAt(objects["ConfigMap /alerts"], "metadata", "labels", "app"), "mine")
	checkValue(t, "a template", objects["Secret /framedb-keys"]["kind"], "Secret")
}

func TestChartPassesTheFileToApply(t *testing.T) {
	t.Parallel()
	fileOf := func(objects map[string]map[string]any) string {
		text, _ := valueAt(objects["ConfigMap framedb/framedb-apply"], "data", "framedb.yaml").(string)
		return text
	}

	objects := renderChart(t, chart, `
tolerations: [{operator: Exists}, {key: gpu, operator: Exists}]
imagePullSecrets: [{name: registry}]
apply: {secret: passwords, file: {clusters: [{name: c, max_memory: 4000000000}]}}
`)
	want := `{ "clusters": [ { "max_memory": 4000000000, "name": "c" } ] }`
	if got := strings.Join(strings.Fields(fileOf(objects)), " "); got != want {
		t.Errorf("got the file %s, want %s", got, want)
	}

	pod := podSpecOf(objects[applyJob])
	checkValue(t, "tolerations", pod["tolerations"], "[{key: gpu, operator: Exists}]")
	checkValue(t, "imagePullSecrets", pod["imagePullSecrets"], "[{name: registry}]")
	checkValue(t, "the Secret", valueAt(pod, "volumes", 1, "secret", "secretName"), "passwords")

	const text = "  # indented\r\nbuckets:\n- {name: 010} # \"{{ .Values }}\"\n---\n"
	quoted, err := json.Marshal(text)
	if err != nil {
		t.Fatal(err)
	}
	objects = renderChart(t, chart, fmt.Sprintf("apply: {file: %s, tolerations: [{operator: Exists}]}", quoted))
	if got := fileOf(objects); got != text {
		t.Errorf("got the file %q, want %q", got, text)
	}
	checkValue(t, "its own tolerations", podSpecOf(objects[applyJob])["tolerations"], "[{operator: Exists}]")
}

func TestChartRenamesItsJobWithEachChange(t *testing.T) {
	t.Parallel()
	const first = "apply: {file: {buckets: [{name: a}]}}\n"
	nameFor := func(values string) string {
		return fmt.Sprint(valueAt(renderChart(t, chart, values)[applyJob], "metadata", "name"))
	}

	name := nameFor(first)
	if again := nameFor(first); again != name {
		t.Errorf("got the name %s for the same values, want %s", again, name)
	}
	for _, changed := range []string{"apply: {file: {buckets: [{name: b}]}}", first + "image: framedb:next", first + "config: {origins: [/mnt]}"} {
		if got := nameFor(changed); got == name {
			t.Errorf("%s: got the name %s, want another", changed, got)
		}
	}

	notes := notesOf(t, chart, "--namespace", namespace, "--values", file(t, allObjects))
	if want := "job-name=" + nameFor(allObjects) + " "; !strings.Contains(notes, want) {
		t.Errorf("got\n%s\nwant the logs of %s", notes, want)
	}
}

func TestChartProtectsTheDataFromPruning(t *testing.T) {
	t.Parallel()
	objects := renderChart(t, chart, "")

	for _, name := range []string{"Namespace /framedb-storage", "NetworkPolicy framedb-storage/framedb-tidb"} {
		checkValue(t, name, valueAt(objects[name], "metadata", "annotations"),
			`{helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false", kustomize.toolkit.fluxcd.io/prune: disabled}`)
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"podLabels: {app: mine}":                                "podLabels: FrameDB selects pods by the label app",
		"commonLabels: {app.kubernetes.io/managed-by: framedb}": "commonLabels: FrameDB selects",
		"commonLabels: {version: 1.10}":                         "version",
		"commonLabels: {team: 'a \"b\"'}":                       "team",
		"podAnnotations: {id: 12345678901234567890}":            "podAnnotations",
		"updateStrategy: {rollingUpdate: {maxSurge: 1}}":        "maxSurge: two agents cannot share",
		"updateStrategy: {type: Recreate}":                      "updateStrategy",
		"env: {KEY: {secretKeyRef: {name: a}}}":                 "valueFrom",
		"extraObjects: [{kind: Secret}]":                        "metadata",
		"apply: {buckets: [{name: corpus}]}":                    "buckets",
		"imagePullSecrets: [regcred]":                           "imagePullSecrets",
		"origins: [{name: nas, server: a, path: /b}]":           "server",
		"minFree: 10":                                "minFree: 10 bytes",
		"resources: {limits: {memory: 2GiB}}":        "resources.limits.memory",
		"volumeMounts: [{name: s3, mountPath: /s3}]": "there is no volume s3",
		"enabled: 'no'":                              "enabled",
	} {
		out, err := exec.Command("helm", "template", "framedb", chart, "--values", file(t, values)).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v, %.300s; want an error with %q", values, err, out, want)
		}
	}
}

func TestChartTakesUnusualValuesThatWork(t *testing.T) {
	t.Parallel()
	objects := renderChart(t, chart, `
minFree: 1048576
resources: {requests: null, limits: {cpu: 2, memory: 2G}}
origins: [{name: nas, emptyDir: {}}]
volumeMounts: [{name: data, mountPath: /tmp, subPath: tmp}, {name: origin-nas, mountPath: /mnt/nas}]
`)
	checkValue(t, "resources", valueAt(podSpecOf(objects[agentSet]), "containers", 0, "resources"), "limits: {cpu: 2, memory: 2G}")
}

func TestChartWorksAsADependency(t *testing.T) {
	t.Parallel()
	for _, condition := range []string{", condition: store.enabled", ""} {
		parent := t.TempDir()
		copyChart(t, filepath.Join(parent, "charts/framedb"))
		writeFile(t, filepath.Join(parent, "Chart.yaml"),
			[]byte("{apiVersion: v2, name: parent, version: 1.0.0, dependencies: [{name: framedb, alias: store, version: '*'"+condition+"}]}"))
		values := "global: {imageRegistry: registry.example}\nstore:" + strings.ReplaceAll(allObjects, "\n", "\n  ")

		objects := renderChart(t, parent, values+"enabled: true")
		checkValue(t, "the name", valueAt(objects[agentSet], "metadata", "labels", "app.kubernetes.io/name"), "framedb")
		if objects := renderChart(t, parent, values+"enabled: false"); len(objects) > 0 {
			t.Errorf("got %v, want no objects of a chart that is switched off", objects)
		}
	}
}

func TestChartTakesTheReusedValuesOfARelease(t *testing.T) {
	t.Parallel()
	reused, err := os.ReadFile("testdata/values-format7.yaml")
	if err != nil {
		t.Fatal(err)
	}
	upgraded := filepath.Join(t.TempDir(), "framedb")
	copyChart(t, upgraded)
	writeFile(t, filepath.Join(upgraded, "values.yaml"), reused)

	got, want := renderChart(t, upgraded, ""), renderChart(t, chart, "resources: {requests: {memory: 128Mi}}")
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%v\nwant\n%v", got, want)
	}
	if notes := notesOf(t, upgraded); !strings.Contains(notes, "bucket create") {
		t.Errorf("got the notes\n%s\nwant the first steps", notes)
	}
}

// notesOf returns what an install prints last. helm template leaves that out.
func notesOf(t *testing.T, chart string, flags ...string) string {
	t.Helper()
	noCluster := httptest.NewServer(http.NotFoundHandler())
	defer noCluster.Close()

	out := output(t, "helm", append([]string{"install", "framedb", chart, "--dry-run=client", "--kube-apiserver", noCluster.URL}, flags...)...)
	_, notes, _ := strings.Cut(string(out), "\nNOTES:\n")
	return notes
}

func TestChartWarnsOfAnOpenAPI(t *testing.T) {
	t.Parallel()
	for flags, wantOpen := range map[string]bool{
		"": false,
		"--values " + chart + "/values-tokens.yaml": false,
		"--set config.anonymous_role=none":          false,
		"--set config.anonymous_role=reader":        true,
		"--set env.FRAMEDB_ANONYMOUS_ROLE=admin":    true,
	} {
		notes := notesOf(t, chart, strings.Fields(flags)...)
		if strings.Contains(notes, "the API is open") != wantOpen || !strings.Contains(notes, "arm64") {
			t.Errorf("%s: got\n%s\nwant a note on arm64, and a warning: %v", flags, notes, wantOpen)
		}
	}
}

func TestChartWarnsOfAnOriginThatAVariableHides(t *testing.T) {
	t.Parallel()
	for env, wantWarning := range map[string]bool{
		"{}":                          false,
		"{FRAMEDB_ORIGINS: null}":     false,
		"{FRAMEDB_ORIGINS: /origins}": false,
		"{FRAMEDB_ORIGINS: '/mnt,/origins/nas/photos'}": false,
		"{FRAMEDB_ORIGINS: '/mnt,/origins/nas2'}":       true,
	} {
		notes := notesOf(t, chart, "--values", file(t, "origins: [{name: nas, emptyDir: {}}]\nenv: "+env))
		if strings.Contains(notes, "no link can show /origins/nas,") != wantWarning {
			t.Errorf("%s: got\n%s\nwant a warning: %v", env, notes, wantWarning)
		}
	}
}

func TestChartNamesTheTolerationsOfItsJob(t *testing.T) {
	t.Parallel()
	if notes := notesOf(t, chart, "--values", file(t, allObjects)); !strings.Contains(notes, "apply.tolerations") {
		t.Errorf("got\n%s\nwant a note on apply.tolerations", notes)
	}
}

func TestChartIsPackedWithTheVersionOfARelease(t *testing.T) {
	t.Parallel()
	pack := func() string {
		dir := t.TempDir()
		output(t, "env", "SOURCE_DATE_EPOCH=1700000000", "../../../../deploy/helm/pack.sh", "v1.2.3-rc1", dir)
		return filepath.Join(dir, "framedb-1.2.3-rc1.tgz")
	}
	packed := pack()

	output(t, "helm", "lint", "--strict", packed, "--values", file(t, allObjects))
	set := renderChart(t, packed, "")[agentSet]
	checkValue(t, "the chart", valueAt(set, "metadata", "labels", "helm.sh/chart"), "framedb-1.2.3-rc1")
	checkValue(t, "the image", valueAt(podSpecOf(set), "containers", 0, "image"), "localhost/framedb:v1.2.3-rc1")

	shown := string(output(t, "helm", "show", "all", packed))
	for _, want := range []string{"appVersion: v1.2.3-rc1\n", "# FrameDB\n"} {
		if !strings.Contains(shown, want) {
			t.Errorf("got\n%s\nwant it to have %q", shown, want)
		}
	}
	if !bytes.Equal(output(t, "cat", packed), output(t, "cat", pack())) {
		t.Error("got other bytes from a second run, want the same")
	}
}
