package manifest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// withBuckets returns a deployment with a single bucket, one in a store, and a set on two nodes, of which one is down.
func withBuckets() *Deployment {
	d := &Deployment{driver: "process", members: []wire.Member{{Name: "n", Alive: true, Tags: []wire.NodeTag{"t"}}, {Name: "dead", Tags: []wire.NodeTag{"t"}}}}
	d.stores = []string{"ceph"}

	add := func(id wire.FrameDBID, bodies wire.Bodies, external *wire.ExternalStorage) {
		bodies.Identity = "0123456789abcdef"
		spec := wire.StorageSpec{NodeTag: "t", Exclusive: true, Bodies: &bodies, External: external}
		d.storage = append(d.storage, wire.PersistentInstance{ID: id, StorageSpec: normalizeStorage(spec)})
	}

	add("far", wire.Bodies{Store: "ceph"}, &wire.ExternalStorage{Address: "db:1", Database: "framedb_far_0123456789abcdef"})
	add("one", wire.Bodies{Node: "n", Size: "5Gi"}, nil)
	add("set-dead", wire.Bodies{Node: "dead", Set: "set"}, nil)
	add("set-n", wire.Bodies{Node: "n", Set: "set"}, nil)
	return d
}

func TestBucketsSurviveExportAndApply(t *testing.T) {
	m, notes := withBuckets().Export()
	text, err := m.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if len(m.Buckets) != 3 || len(m.Storage) != 0 || strings.Contains(string(text), "0123") || len(notes) != 1 {
		t.Errorf("got\n%s%q\nwant three buckets without an identity, and a note on a password", text, notes)
	}

	if plan, err := planOf(t, string(text), withBuckets(), true); err != nil || len(plan.Changes) != 0 {
		t.Errorf("in the same deployment: got %v and %v, want no change", plan, err)
	}

	empty := withBuckets()
	empty.storage = nil
	plan, err := planOf(t, strings.Replace(string(text), "secrets/far.password", "new", 1), empty, true)
	if want := "[create bucket far create bucket one create bucket set-n]"; err != nil || fmt.Sprint(plan.Changes) != want {
		t.Errorf("in an empty deployment: got %v and %v, want %s", plan, err, want)
	}
}

func TestBucketChangesArePlanned(t *testing.T) {
	for entry, want := range map[string]string{
		"{name: one, node_tag: t, size: 5GiB}":                                  "[]",
		"{name: one, node_tag: t}":                                              "[update bucket one: size]",
		"{name: set, node_tag: t, each_node: true, size: 1Ti}":                  "[update bucket set-dead: size update bucket set-n: size]",
		"{name: far, node_tag: t, store: ceph, external: {address: 'other:1'}}": "[update bucket far: external]",

		"{name: one, node_tag: t, size: much}":              `line 1: bucket "one": size: "much" is not a size`,
		"{name: one, node_tag: t, node: dead}":              `its files stay on the node "n"`,
		"{name: one, node_tag: t, store: ceph}":             `its files stay on the node "n"`,
		"{name: one, node_tag: t, each_node: true}":         "it is a single bucket",
		"{name: set, node_tag: t}":                          "it is a set of buckets",
		"{name: set-n, node_tag: t}":                        `it belongs to the set "set"`,
		"{name: new, node_tag: t, node: dead}":              "is unknown, down or draining",
		"{name: new, node_tag: t, store: chep}":             `store: the agent has no store "chep"`,
		"{name: new, node_tag: u, each_node: true}":         "no live node",
		"]\nstorage: [{framedb_id: one, node_tag: t}":       "bucket one has the same name",
		"]\nclusters: [{name: set, node_tag: t}":            "bucket set has the same name",
		"]\nstorage: [{framedb_id: x, bodies: {size: 1Gi}}": "list it under buckets",
	} {
		plan, err := planOf(t, "buckets: ["+entry+"]", withBuckets(), false)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(plan.Changes)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", entry, got, want)
		}
	}
}

func TestBucketLossesAreNamed(t *testing.T) {
	plan, err := planOf(t, "buckets: [{name: one, node_tag: t, size: 1Gi}, {name: set, node_tag: t, each_node: true}]", withBuckets(), true)
	if err != nil {
		t.Fatal(err)
	}

	inv := &inventory{live: plan.live, contents: map[wire.FrameDBID]listed{"one": {content: content{bytes: 2 << 30, segments: 100, segmentBytes: 2 << 30}}}}
	var got []string
	for _, c := range plan.Changes {
		for _, r := range c.risks {
			amount, _ := r.measure(t.Context(), inv)
			got = append(got, c.Name+": "+Loss{r.field, amount}.String())
		}
	}

	want := "one: size deletes 56 segments of recordings, of average size; far: deletes all its frames and objects"
	if strings.Join(got, "; ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBucketsKeepTheirEngineOnKubernetes(t *testing.T) {
	live := func() *Deployment {
		d := withBuckets()
		d.driver = "kubernetes"
		d.storage[1].NodeTag, d.storage[1].Bodies.Engine = "", wire.EngineMariaDB
		return d
	}

	m, _ := live().Export()
	if one, set := m.Buckets[1], m.Buckets[2]; one.Engine != "" || set.Engine != wire.EngineTiDB {
		t.Errorf("got the engines %q and %q, want only that of the set on TiDB", one.Engine, set.Engine)
	}

	for entry, want := range map[string]string{
		"{name: one, size: 5Gi}":                                  "[]",
		"{name: set, node_tag: t, each_node: true}":               "[]",
		"{name: set, node_tag: t, each_node: true, engine: tidb}": "[]",
		"{name: new, each_node: true}":                            "[create bucket new-n]",

		"{name: set, node_tag: t, each_node: true, engine: mariadb}": "its database stays on tidb",
		"{name: one, size: 5Gi, engine: tidb}":                       "its database stays on mariadb",
		"{name: new, storage_size: 10Gi}":                            "a bucket on TiDB needs a tag",
	} {
		plan, err := planOf(t, "buckets: ["+entry+"]", live(), false)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(plan.Changes)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", entry, got, want)
		}
	}
}

func TestEntriesKeepTheirTagOnARelabeledNode(t *testing.T) {
	live := func() *Deployment {
		d := withBuckets()
		d.members[0].Tags = []wire.NodeTag{"site"}
		d.members = append(d.members, wire.Member{Name: "new", Alive: true, Tags: []wire.NodeTag{"site", "far"}})

		rows := wire.PersistentInstance{ID: "rows", StorageSpec: normalizeStorage(wire.StorageSpec{NodeTag: "t"})}
		rows.Status.Owner = "n"
		d.storage = append(d.storage, rows)

		spec := cluster{NodeTag: "t"}.spec()
		d.clusters = []wire.Cluster{{Name: "c", ClusterSpec: spec}}
		return d
	}

	for text, want := range map[string]string{
		"buckets: [{name: one, size: 5Gi}]":                       "[]",
		"buckets: [{name: one, size: 5Gi, node_tag: t}]":          "[]",
		"buckets: [{name: one, size: 5Gi, node_tag: site}]":       "[]",
		"buckets: [{name: one, size: 5Gi, node_tag: far}]":        "cannot move: omit this field",
		"buckets: [{name: set, each_node: true}]":                 "[]",
		"buckets: [{name: set, each_node: true, node_tag: site}]": "[create bucket set-new]",
		"storage: [{framedb_id: rows}]":                           "[]",
		"storage: [{framedb_id: rows, node_tag: site}]":           "[]",
		"storage: [{framedb_id: fresh}]":                          "node tag is empty",
		"clusters: [{name: c}]":                                   "[]",
	} {
		plan, err := planOf(t, text, live(), false)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(plan.Changes)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestExpiryRulesSurviveExportAndApply(t *testing.T) {
	withRules := func() *Deployment {
		d := withBuckets()
		d.storage[1].Bodies.Expire = wire.ExpiryRules{{Folder: "*", AgeMS: 90 * 86_400_000, ID: "from S3"}, {Folder: "raw/", AgeMS: 90_000}}
		return d
	}

	m, _ := withRules().Export()
	text, err := m.YAML()
	if err != nil {
		t.Fatal(err)
	}
	if plan, err := planOf(t, string(text), withRules(), true); err != nil || len(plan.Changes) != 0 {
		t.Errorf("got %v and %v for\n%s\nwant no change", plan, err, text)
	}

	for rules, want := range map[string]string{
		"{}":                       "[update bucket one: expire] with 0 risks",
		"{'*': 90d, raw/: 1m30s}":  "[]",
		"{'*': 91d, raw/: 1m}":     "[update bucket one: expire] with 1 risks",
		"{raw: 7d}":                "end it with a slash",
		"{raw/: soon}":             "is not an age",
		"{'*': 90d, keep/: never}": "cannot be an exception",
	} {
		plan, err := planOf(t, "buckets: [{name: one, size: 5Gi, expire: "+rules+"}]", withRules(), false)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(plan.Changes)
		}
		if err == nil && len(plan.Changes) > 0 {
			got += fmt.Sprintf(" with %d risks", len(plan.Changes[0].risks))
		}

		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", rules, got, want)
		}
	}
}
