package manifest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// running returns a deployment with one entry of each kind.
func running() *Deployment {
	spec := wire.ClusterSpec{NodeTag: "t", Replicas: 1, Quorum: 1, MaxMemory: 1 << 30, MaxMemoryDefault: true}
	spec.ApplyDefaults()
	return &Deployment{
		driver: "process", password: "shared", passwords: map[wire.FrameDBID]string{"db": "old"},
		members:    []wire.Member{{Name: "n", Alive: true, Tags: []wire.NodeTag{"t", "u"}}, {Name: "dead", Tags: []wire.NodeTag{"down"}}},
		targets:    []wire.BackupTarget{{Name: "s3"}},
		clusters:   []wire.Cluster{{Name: "a", ClusterSpec: spec}, {Name: "leaving", ClusterSpec: spec, Status: wire.ClusterStatus{Phase: wire.PhaseRemoving}}},
		storage:    []wire.PersistentInstance{{ID: "db", StorageSpec: normalizeStorage(wire.StorageSpec{NodeTag: "t"})}},
		mappings:   []mapping{{"cam", "t", "a", json.RawMessage(`{"z":1,"groups":true}`), false}},
		ingestions: []ingestion{{Source: "cam", IngestionSpec: wire.IngestionSpec{Target: "db"}}},
		groups:     []wire.CreateGroup{{Name: "g", Sources: []string{"a*", "cam"}, KeepLast: 1}},
	}
}

func planOf(t *testing.T, text string, d *Deployment, prune bool) (*Plan, error) {
	t.Helper()
	dir := t.TempDir()
	for name, content := range map[string]string{"old": "\ufeffold\r\n", "new": "new", "empty": "\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m, err := Read([]byte(text), dir)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return NewPlan(m, d, prune)
}

func TestPlanListsTheChanges(t *testing.T) {
	for _, c := range []struct {
		text, want, note string
		prune            bool
	}{
		{text: "{}", want: "[]"},
		{text: "{}", prune: true, want: "[remove group g (deletes data) remove ingestion cam remove mapping cam/t remove storage db (deletes data) remove cluster a (deletes data)]"},
		{prune: true, want: "[]", text: `
clusters: [{name: a, node_tag: t, metadata: {}, settings: {}, kubernetes: {labels: {}}}]
storage: [{framedb_id: db, node_tag: t, storage_size: 10GiB, password_file: old, parameters: {pd: {}}}]
mappings: [{source_id: cam, cluster: a, metadata: {groups: true, z: 1}}]
ingestions: [{source_id: cam, target: db, sizes: []}]
groups: [{group: g, sources: [cam, a*, cam]}]`},
		{want: "[create cluster no create storage 010 create group h create mapping cam/u create ingestion 1.10]", text: `
ingestions: [{source_id: 1.10, target: 010, queue: {cluster: no, key: k}}]
mappings: [{source_id: cam, cluster: no}]
groups: [{group: h, sources: [cam]}]
storage: [{framedb_id: 010, node_tag: t, backup: {schedule: "@daily", target: s3}}]
clusters: [{name: no, node_tag: u}]`},
		{text: "clusters: [{name: a, node_tag: t, max_memory: 1GiB}]", want: "[]"},
		{text: "clusters: [{name: a, node_tag: t, max_memory: 0, replicas: 3, settings: {hz: 20}}]", want: "[update cluster a: max_memory, quorum, replicas, settings]"},
		{text: "clusters: [{name: b, node_tag: t}]\nmappings: [{source_id: cam, cluster: b}]", want: "[create cluster b update mapping cam/t: cluster, metadata]"},
		{text: "mappings: [{source_id: cam, cluster: a, metadata: {groups: [staff]}}]", want: "[update mapping cam/t: metadata]", note: "give true or false"},
		{text: "mappings: [{source_id: cam, node_tag: t, metadata: {groups: true, z: 1}}]", want: "[update mapping cam/t: cluster]"},
		{text: "mappings: [{source_id: x, node_tag: t}, {source_id: y, node_tag: t}]\ningestions: [{source_id: x}, {source_id: y}]",
			want: "[create mapping x/t create ingestion x create mapping y/t create ingestion y]"},
		{text: "storage: [{framedb_id: db, node_tag: t}]", want: "[]"},
		{text: "storage: [{framedb_id: db, node_tag: t, exclusive: true, password_file: new}]", want: "[update storage db: exclusive, password]"},
		{text: "storage: [{framedb_id: db, node_tag: t, password_file: absent}]", want: "[]", note: `absent" is missing; the password stays`},
		{text: "ingestions: [{source_id: cam}]\ngroups: [{group: g, sources: [cam], spread: yes}]", want: "[update group g: sources, spread update ingestion cam: target]"},
	} {
		p, err := planOf(t, c.text, running(), c.prune)
		if err != nil {
			t.Errorf("%s: %v", c.text, err)
			continue
		}
		notes := strings.Join(p.Notes, "\n")
		if got := fmt.Sprint(p.Changes); got != c.want || !strings.Contains(notes, c.note) || (notes == "") != (c.note == "") {
			t.Errorf("%s:\ngot  %s, notes %q\nwant %s, note %q", c.text, got, notes, c.want, c.note)
		}
	}
}

func TestPlanRefusesBadEntries(t *testing.T) {
	for text, want := range map[string]string{
		"clusters:\n- name: b\n  node_tag: t\n  settings:\n    hz: 0":                                                                          `line 5: cluster "b": settings.hz: "0" is out of range`,
		"clusters:\n- {name: b, node_tag: t}\n- {name: b, node_tag: t}":                                                                        `line 3: cluster "b": the file lists it twice`,
		"mappings: [{source_id: x, node_tag: u}]":                                                                                              `no cluster would be on "u"`,
		"mappings: [{source_id: x}]":                                                                                                           "give a cluster, or a node_tag",
		"clusters: [{name: B, node_tag: t}]":                                                                                                   "lower-case",
		"clusters: [{name: b}]":                                                                                                                "node tag is empty",
		"clusters: [{name: b, node_tag: down}]":                                                                                                "no live node",
		"clusters: [{name: a, node_tag: u}]":                                                                                                   "cannot move",
		"clusters: [{name: a, node_tag: t, node: n}]":                                                                                          "node: it is chosen at creation",
		"clusters: [{name: b, node_tag: t, node: dead}]":                                                                                       `node: no agent runs on "dead"`,
		"clusters: [{name: b, node_tag: t, node: n, across_nodes: true}]":                                                                      "omit node or across_nodes",
		"clusters: [{name: leaving, node_tag: t}]":                                                                                             "being removed",
		"clusters: [{name: db, node_tag: t}]":                                                                                                  "storage db has the same name",
		"clusters: [{name: b-redis-node-0, node_tag: t}]":                                                                                      "member ID",
		"clusters: [{name: b, node_tag: t, metadata: [1]}]":                                                                                    "metadata: give keys",
		"clusters: [{name: a, node_tag: t, max_memory_policy: volatile-lru}]":                                                                  "use noeviction",
		"clusters: [{name: b, node_tag: t, kubernetes: {priority_class: p}}]":                                                                  "runs no pods",
		"clusters: [{name: b, node_tag: t}]\nstorage: [{framedb_id: b, node_tag: t}]":                                                          "cluster b has the same name",
		"storage: [{framedb_id: db, node_tag: t, external: {address: 'h:1'}}]":                                                                 "external server",
		"storage: [{framedb_id: db, node_tag: t, password_file: empty}]":                                                                       "is empty",
		"storage: [{framedb_id: s, node_tag: t, password_file: .}]":                                                                            "not a file with one password",
		"storage: [{framedb_id: s, node_tag: t, backup: {schedule: x, target: s3}}]":                                                           "cron",
		"storage: [{framedb_id: s, node_tag: t, backup: {schedule: '@daily', target: x}}]":                                                     "backup.target",
		"storage: [{framedb_id: s, node_tag: t, password_file: x}, {framedb_id: z, node_tag: t, password_file: y}]":                            `y" is missing`,
		"mappings: [{source_id: c, cluster: a}]":                                                                                               `"a" would not exist`,
		"clusters: [{name: a, node_tag: t}]\nmappings: [{source_id: c, cluster: a, node_tag: u}]":                                              `is on "t"`,
		"clusters: [{name: a, node_tag: t}]\nmappings: [{source_id: c, cluster: a}, {source_id: c, cluster: a, node_tag: t}]":                  "twice",
		"clusters: [{name: b, node_tag: t, max_memory_policy: allkeys-lru}]\nmappings: [{source_id: c, cluster: b, metadata: {groups: true}}]": "evicts frames",
		"ingestions: [{source_id: cam, target: db}]":                                                                                           `"db" would not exist`,
		"ingestions: [{source_id: c, queue: {cluster: x, key: k}}]":                                                                            "queue.cluster",
		"ingestions: [{source_id: c, directory: {node: x, path: /in}}]":                                                                        "directory.done",
		"ingestions: [{source_id: c, directory: {node: x, path: /in, delete: true}}]":                                                          "directory.node",
		"groups:\n- {group: h, sources: ['gate-*, door-*']}":                                                                                   `line 2: group "h": sources: no source can match`,
		"groups: [{group: h}]": "sources",
	} {
		if _, err := planOf(t, text, running(), true); wire.CodeOf(err) != wire.CodeInvalidArgument || !strings.Contains(err.Error(), want) {
			t.Errorf("%s:\ngot %v, want %q", text, err, want)
		}
	}
}

func TestPlanChangesFallbacks(t *testing.T) {
	const text = "storage: [{framedb_id: db, node_tag: t, external: {address: 'a:1', fallbacks: 'b:1,c:1'}}]"
	d := running()
	d.storage[0].StorageSpec = normalizeStorage(wire.StorageSpec{NodeTag: "t", External: &wire.ExternalStorage{Address: "a:1"}})

	plan, err := planOf(t, text, d, false)
	if err != nil || len(plan.Changes) != 1 || !strings.Contains(fmt.Sprint(plan.Changes[0].Values), "b:1,c:1") {
		t.Errorf("got %+v and %v, want a change of the fallbacks", plan, err)
	}
}

func TestPlanChecksKubernetesFields(t *testing.T) {
	d := running()
	d.driver = "kubernetes"
	_, err := planOf(t, "clusters: [{name: b, node_tag: t, kubernetes: {tolerations: [{kye: a}]}}]", d, false)
	if err == nil || !strings.Contains(err.Error(), "kubernetes.tolerations") {
		t.Errorf("got %v", err)
	}
}

func TestUnreadablePasswordsAreReportedAndKept(t *testing.T) {
	d := running()
	d.passwords["db"] = d.password
	if m, notes := d.Export(); m.Storage[0].PasswordFile != "" || len(notes) > 0 || len(m.Clusters) != 1 {
		t.Errorf("with the deployment's password: %+v, %q", m, notes)
	}
	d.password, d.passwords = "", nil
	if m, notes := d.Export(); m.Storage[0].PasswordFile != "secrets/db.password" || len(notes) != 1 {
		t.Errorf("with an unknown password: %+v, %q", m, notes)
	}
	p, err := planOf(t, "storage: [{framedb_id: db, node_tag: t, password_file: new}]", d, false)
	if err != nil || len(p.Changes) > 0 || len(p.Notes) != 1 {
		t.Errorf("got %+v, %v", p, err)
	}
}

func TestPlanGrowsLinearly(t *testing.T) {
	testkit.Slow(t)
	allocations := func(n int) float64 {
		d, text := running(), []byte("mappings:\n")
		for i := range n {
			d.mappings = append(d.mappings, mapping{wire.SourceID(fmt.Sprint("c", i)), "t", "a", nil, false})
			text = fmt.Appendf(text, "- {source_id: c%d, cluster: a, metadata: {ref_count: 2}}\n", i)
		}
		return testing.AllocsPerRun(1, func() {
			m, err := Read(text, "")
			if err != nil {
				t.Fatal(err)
			}
			if p, err := NewPlan(m, d, false); err != nil || len(p.Changes) != n {
				t.Fatalf("%d entries do not give as many changes: %v", n, err)
			}
		})
	}
	if small, large := allocations(1000), allocations(10_000); large > 12*small {
		t.Errorf("1,000 entries take %v allocations, and 10,000 take %v", small, large)
	}
}

func TestPlanKeepsThePDServersOfThreeTiKV(t *testing.T) {
	for _, pd := range []int{1, 3} {
		d := running()
		d.driver = "kubernetes"
		d.storage[0].Replicas = wire.StorageReplicas{PD: pd, TiKV: 3, TiDB: 1}

		plan, err := planOf(t, "storage: [{framedb_id: db, node_tag: t, replicas: {tikv: 3}}]", d, false)
		if err != nil || len(plan.Changes) > 0 {
			t.Errorf("with %d PD: got %v and %v, want no change", pd, plan, err)
		}
	}
}
