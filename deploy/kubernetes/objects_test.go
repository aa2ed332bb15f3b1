package kubernetes

import (
	"encoding/json"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func design(t *testing.T, change func(*Design)) *Design {
	t.Helper()
	l := Layout{SocketDir: "/var/lib/framedb/sockets"}
	if err := l.Complete(); err != nil {
		t.Fatal(err)
	}
	d := &Design{Layout: l, Name: "cluster-alpha", Passwords: Passwords{Deployment: "app", Peer: "peer"}, Members: 3}
	d.Spec = wire.ClusterSpec{NodeTag: "node-1", Replicas: 3, Quorum: 2, EnableMetrics: true}
	d.Spec.ApplyDefaults()
	if change != nil {
		change(d)
	}
	return d
}

// A change to the template restarts every Redis, so it must show up in a golden file.
func TestObjectsMatchGoldenFiles(t *testing.T) {
	for file, change := range map[string]func(*Design){
		"testdata/alpha.json": nil,
		"testdata/backup.json": func(d *Design) {
			d.Spec.Backup, d.Spec.EnableMetrics, d.Spec.MaxMemory = true, false, 1<<30
			d.Layout.PullPolicy, d.Layout.PullSecrets, d.Layout.StorageClass = "IfNotPresent", []string{"registry"}, "fast"
		},
	} {
		o := design(t, change).Objects()
		var all []json.RawMessage
		for _, object := range o.All() {
			b, err := encodeForApply(object)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, b)
		}
		got, err := json.MarshalIndent(all, "", " ")
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, '\n')
		testkit.CheckGolden(t, file, string(got))
	}
}

// Settings that can change at run time must not replace pods.
func TestRuntimeSettingsDoNotRestartMembers(t *testing.T) {
	template := func(change func(*Design)) any { return design(t, change).Objects().Set.Spec.Template }
	for desc, c := range map[string]struct {
		change   func(*Design)
		restarts bool
	}{
		"quorum":           {func(d *Design) { d.Spec.Quorum = 1 }, false},
		"replicas":         {func(d *Design) { d.Spec.Replicas, d.Members = 5, 5 }, false},
		"down-after":       {func(d *Design) { d.Spec.DownAfter = 1000 }, false},
		"failover timeout": {func(d *Design) { d.Spec.FailoverTimeout = 2000 }, false},
		"policy":           {func(d *Design) { d.Spec.MaxMemoryPolicy = "allkeys-lru" }, false},
		"passwords": {func(d *Design) {
			d.Passwords = Passwords{Deployment: "other", Peer: "another", Former: []string{"app"}}
		}, false},
		"memory":  {func(d *Design) { d.Spec.MaxMemory = 1 << 30 }, true},
		"metrics": {func(d *Design) { d.Spec.EnableMetrics = false }, true},
		"image":   {func(d *Design) { d.Layout.RedisImage = "redis:8" }, true},
		"backup":  {func(d *Design) { d.Spec.Backup = true }, true},
	} {
		if got := !reflect.DeepEqual(template(nil), template(c.change)); got != c.restarts {
			t.Errorf("%s: members restart: %v, want %v", desc, got, c.restarts)
		}
	}
}

// A default memory limit reserves nothing, so that pods still fit.
func TestDefaultMemoryLimitReservesNothing(t *testing.T) {
	request := func(change func(*Design)) int64 {
		return design(t, change).Objects().Set.Spec.Template.Spec.Containers[0].Resources.Requests.Memory().Value()
	}
	none := request(func(d *Design) { d.Spec.MaxMemory = 0 })
	asked := request(func(d *Design) { d.Spec.MaxMemory = 1 << 30 })
	byDefault := request(func(d *Design) { d.Spec.MaxMemory, d.Spec.MaxMemoryDefault = 1<<30, true })
	if byDefault != none || asked != none+1<<30 {
		t.Errorf("requests: %d without, %d by default, %d asked for", none, byDefault, asked)
	}
}

func TestExistingStatefulSetKeepsSelector(t *testing.T) {
	theirs := map[string]string{"app": "redis", "release": "cluster-alpha", "role": "node", "chart": "redis-12"}
	o := design(t, func(d *Design) { d.Kept = Kept{Selector: theirs, Ordered: true} }).Objects()
	if got := o.Set.Spec.Selector.MatchLabels; !reflect.DeepEqual(got, theirs) {
		t.Errorf("selector %v", got)
	}
	for name, value := range theirs {
		if o.Set.Spec.Template.Labels[name] != value {
			t.Errorf("pods lack %s=%s", name, value)
		}
	}
	if o.Set.Spec.PodManagementPolicy != "OrderedReady" {
		t.Errorf("policy %s", o.Set.Spec.PodManagementPolicy)
	}
}

func TestInvalidLayoutsAreRefused(t *testing.T) {
	for field, change := range map[string]func(*Layout){
		"socket_dir":          func(l *Layout) { l.SocketDir = "relative" },
		"backup_storage_size": func(l *Layout) { l.StorageSize = "ten" },
		"image_pull_policy":   func(l *Layout) { l.PullPolicy = "Sometimes" },
		"namespace":           func(l *Layout) { l.Namespace = "Not_One" },
	} {
		l := Layout{SocketDir: "/run/framedb"}
		change(&l)
		if err := l.Complete(); wire.AsError(err) == nil || wire.AsError(err).Field != field || wire.AsError(err).Code != wire.CodeInvalidArgument {
			t.Errorf("%s: %v", field, err)
		}
	}
}

func TestObjectNamesMatchFirstFrameDB(t *testing.T) {
	o := design(t, nil).Objects()
	names := map[string]string{}
	for _, s := range o.Services {
		for _, p := range s.Spec.Ports {
			names[s.Name] += p.Name + " "
		}
	}
	want := map[string]string{
		"cluster-alpha-redis": "redis redis-sentinel ", "cluster-alpha-redis-headless": "redis redis-sentinel ",
		"cluster-alpha-redis-master":  "redis redis-sentinel ",
		"cluster-alpha-redis-metrics": "metrics ",
	}
	if !reflect.DeepEqual(names, want) || o.Set.Name != "cluster-alpha-redis-node" {
		t.Errorf("Services %v, StatefulSet %s", names, o.Set.Name)
	}
	if got := o.Set.Spec.Template.Spec.NodeSelector; !reflect.DeepEqual(got, map[string]string{"framedb": "node-1"}) {
		t.Errorf("node selector %v", got)
	}
}

func TestAcrossNodesForbidsSharingANode(t *testing.T) {
	pod := design(t, func(d *Design) { d.Spec.AcrossNodes = true }).Objects().Set.Spec.Template
	terms := pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if len(terms) != 1 || terms[0].TopologyKey != "kubernetes.io/hostname" || len(terms[0].LabelSelector.MatchLabels) == 0 {
		t.Fatalf("the terms are %+v", terms)
	}
	for name, value := range terms[0].LabelSelector.MatchLabels {
		if pod.Labels[name] != value {
			t.Errorf("the cluster's pods lack the label %s=%s", name, value)
		}
	}
}

func TestClusterNodeNarrowsEachAffinityTerm(t *testing.T) {
	zone := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "zone", Operator: corev1.NodeSelectorOpExists}}}
	twoTerms := &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{zone, zone}}}
	node := []corev1.NodeSelectorRequirement{{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{"n2"}}}
	both := corev1.NodeSelectorTerm{MatchExpressions: zone.MatchExpressions, MatchFields: node}

	for affinity, want := range map[*corev1.NodeAffinity][]corev1.NodeSelectorTerm{nil: {{MatchFields: node}}, twoTerms: {both, both}} {
		d := design(t, func(d *Design) { d.Spec.Node = "n2" })
		d.overrides.affinity = affinity

		got := d.pod().Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms
		if !reflect.DeepEqual(got, want) {
			t.Errorf("got the terms %+v, want %+v", got, want)
		}
	}
}

func TestContainersAllHaveAMemoryLimitOrNone(t *testing.T) {
	for maxMemory, want := range map[int64]bool{0: false, 1 << 30: true} {
		for _, c := range design(t, func(d *Design) { d.Spec.MaxMemory = maxMemory }).pod().Containers {
			if _, got := c.Resources.Limits[corev1.ResourceMemory]; got != want {
				t.Errorf("%s with max_memory %d: got a limit: %v, want %v", c.Name, maxMemory, got, want)
			}
		}
	}
}
