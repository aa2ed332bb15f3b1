package manifest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// wantRefusal plans a file, and expects an error with the words, or none.
func wantRefusal(t *testing.T, text string, d *Deployment, prune bool, words string) {
	t.Helper()
	_, err := planOf(t, text, d, prune)
	if (err == nil) != (words == "") || !strings.Contains(fmt.Sprint(err), words) {
		t.Errorf("%s:\ngot %v, want %q", text, err, words)
	}
}

func TestPlanRefusesWhatWouldFailHalfway(t *testing.T) {
	d := running()
	d.queues.Records = []wire.GroupRecord{{Name: "det", Sources: []string{"cam*"}, Forward: true}}
	d.queues.Groups = []wire.Group{{Name: "g", Permanent: true, Consumers: []wire.GroupConsumer{{}}}}

	for _, c := range [][2]string{
		{"mappings: [{source_id: det.cam, cluster: a}]", "belongs to the stage det"},
		{"mappings: [{source_id: det.cam2, cluster: a}, {source_id: cam2, cluster: a, metadata: {groups: true}}]", "belongs to the stage det"},
		{"groups: [{group: e, sources: [det.*], forward: true}]\nmappings: [{source_id: e.cam, cluster: a}]", "belongs to the stage e"},
		{"mappings: [{source_id: det.other, cluster: a}, {source_id: g.cam, cluster: a}]", ""},
		{"mappings: [{source_id: x, cluster: a, metadata: {groups: yes}}]", "give true or false"},
		{"mappings: [{source_id: x, cluster: a, metadata: {groups: true, local_source: On}}]", "give true or false"},
		{"clusters: [{name: b, node_tag: t, backup: true}]\nmappings: [{source_id: x, cluster: b, metadata: {groups: true, local_source: true}}]", "backup"},
	} {
		wantRefusal(t, c[0], d, false, c[1])
	}
	wantRefusal(t, "{}", d, true, `group "g" has consumers`)
}

func TestPlanKeepsToMaxCameras(t *testing.T) {
	d := running()
	d.members = append(d.members, wire.Member{Name: "m", Alive: true, Tags: []wire.NodeTag{"t"}})
	d.nodes = []wire.Node{{Name: "n", MaxCameras: 2}, {Name: "m", MaxCameras: 1}}
	d.clusters[0].Status.Owner = "n"
	d.ingestions[0].IngestionSpec = wire.IngestionSpec{Camera: &wire.IngestCamera{URL: "rtsp://127.0.0.1/0"}}

	cameras := func(n int, where string) string {
		mappings, ingestions := "mappings:\n", "ingestions:\n"
		for i := range n {
			mappings += fmt.Sprintf("- {source_id: c%d, %s}\n", i, where)
			ingestions += fmt.Sprintf("- {source_id: c%d, camera: {url: 'rtsp://127.0.0.1/1'}}\n", i)
		}
		return mappings + ingestions
	}
	const placed, secondCluster = "node_tag: t", "clusters: [{name: b, node_tag: t}]"

	wantRefusal(t, cameras(1, placed), d, false, "")
	wantRefusal(t, cameras(2, placed), d, false, `ingestion "c1": camera: node n would exceed its max_cameras of 2`)
	wantRefusal(t, cameras(2, placed)+secondCluster, d, false, "")
	wantRefusal(t, cameras(3, placed)+secondCluster, d, false, `ingestion "c2"`)
	wantRefusal(t, cameras(3, "cluster: a"), d, false, "")
}

func TestPlanSharesADatabaseOnlyByName(t *testing.T) {
	const (
		production = "\n- {framedb_id: production, node_tag: t, external: {address: 'db:1'}}"
		staging    = "\n- {framedb_id: staging, node_tag: t, external: {address: 'db:1'}}"
		named      = "\n- {framedb_id: staging, node_tag: t, external: {address: 'db:1', database: framedb}}"
		refusal    = `"production" uses the default database`
	)
	d := running()
	wantRefusal(t, "storage:"+production+staging, d, false, refusal)
	wantRefusal(t, "storage:"+production+named, d, false, "")

	spec := normalizeStorage(wire.StorageSpec{NodeTag: "t", External: &wire.ExternalStorage{Address: "db:1"}})
	d.storage = append(d.storage, wire.PersistentInstance{ID: "production", StorageSpec: spec})
	wantRefusal(t, "storage:"+staging, d, false, refusal)

	d.storage = append(d.storage, wire.PersistentInstance{ID: "staging", StorageSpec: spec})
	wantRefusal(t, "storage:"+production+staging, d, false, "")
}
