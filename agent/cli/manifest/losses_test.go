package manifest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// listing is an instance that can only be listed, one object on each page.
type listing struct {
	objects.Backend
	all []objects.Info
}

func (l listing) List(_ context.Context, opts objects.ListOptions) (objects.Page, error) {
	i := len(opts.Cursor)
	if i == len(l.all) {
		return objects.Page{}, nil
	}
	return objects.Page{Objects: l.all[i : i+1], Next: opts.Cursor + "."}, nil
}

// stored has ten frames of cam, each with two sizes of 1 MiB; ten segments of 100 MiB; and three
// scheduled backups beside a manual one.
func stored() Data {
	content := map[wire.FrameDBID][]objects.Info{}
	for n := range uint64(10) {
		frame := wire.NewFrameKey("cam", 0, 0, n)
		for key, size := range map[string]int64{frame.Data("8x8"): 1 << 20, frame.Data("9x9"): 1 << 20, frame.Count(): 1} {
			content["a"] = append(content["a"], objects.Info{Key: objects.Key(key), Size: size})
		}
		content["db"] = append(content["db"], objects.Info{Key: objects.Key(fmt.Sprintf("recordings/cam/2026-12-25/10/00-0%d.000.ts", n)), Size: 100 << 20})
	}
	content["wide"], content["files"] = content["db"], content["db"]
	content["files"] = slices.Concat(content["files"], []objects.Info{{Key: "raw/a", Modified: time.Unix(1, 0)}})
	content["b"] = []objects.Info{{Key: "g.cam?0?0__1__8x8"}, {Key: "g.cam?0?0__2__8x8"}}
	return Data{
		Objects: func(_ context.Context, id wire.FrameDBID) (*objects.Store, error) {
			return objects.New(listing{all: content[id]}), nil
		},
		Backups: func(context.Context, wire.FrameDBID, wire.BackupTargetName) ([]wire.Backup, error) {
			return append(slices.Repeat([]wire.Backup{{Instant: time.Unix(1, 0)}}, 3), wire.Backup{}), nil
		},
	}
}

// busy is the deployment that stored belongs to. Ten frames wait for each group.
func busy() *Deployment {
	d := running()
	d.clusters[0].Backup = true
	files := wire.StorageSpec{NodeTag: "t", Exclusive: true, Bodies: &wire.Bodies{Node: "n"}}
	d.storage = append(d.storage, wire.PersistentInstance{ID: "files", StorageSpec: normalizeStorage(files)})
	d.storage = append(d.storage, wire.PersistentInstance{ID: "wide", StorageSpec: normalizeStorage(wire.StorageSpec{NodeTag: "t", Replicas: wire.StorageReplicas{TiKV: 2}})})
	d.stages = []mapping{{Source: "g.cam", NodeTag: "t", Cluster: "b"}}
	d.mappings[0].Metadata = json.RawMessage(`{"groups":true,"history":8}`)
	d.ingestions[0].IngestionSpec = wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "db"}}
	d.groups[0].KeepLast = 500
	d.queues.Records = []wire.GroupRecord{{Name: "g", Permanent: true, Sources: d.groups[0].Sources, KeepLast: 500}, {Name: "named", Sources: []string{"cam"}, KeepLast: 50}}
	for _, name := range []wire.GroupName{"g", "named", "recording-cam"} {
		d.queues.Groups = append(d.queues.Groups, wire.Group{Name: name, Cluster: "a", NodeTag: "t", Sources: []wire.GroupSource{{Source: "cam", Waiting: 10}}})
	}
	d.storage[len(d.storage)-1].Status.Engine = wire.EngineTiDB
	return d
}

func lossesOf(t *testing.T, text string, d *Deployment, data Data) string {
	t.Helper()
	p, err := planOf(t, text, d, false)
	if err == nil {
		err = p.Measure(t.Context(), data)
	}
	if err != nil || len(p.Changes) == 0 {
		t.Fatalf("%s: %+v, %v", text, p, err)
	}
	var losses []string
	for _, c := range p.Changes {
		if c.DeletesData != (len(c.Losses) > 0) {
			t.Errorf("%s: %+v", text, c)
		}
		for _, loss := range c.Losses {
			losses = append(losses, loss.String())
		}
	}
	return strings.Join(losses, "; ")
}

const (
	clusterA     = "clusters: [{name: a, node_tag: t, "
	storageDB    = "storage: [{framedb_id: db, node_tag: t, "
	ingestionCam = "ingestions: [{source_id: cam, record: {instance: db}, "
)

var lossCases = map[string]string{
	"groups: [{group: g, sources: [a*, cam]}]":                                                                           "keep_last deletes 9 waiting frames",
	"groups: [{group: g, sources: [a*, cam], keep_last: 10, spread: true}]":                                              "",
	"groups: [{group: named, sources: [cam], keep_last: 9}]":                                                             "keep_last deletes 1 waiting frame",
	"groups: [{group: g, sources: [a*], keep_last: 500}]":                                                                "sources deletes 10 waiting frames",
	"groups: [{group: g, sources: [c*], keep_last: 500, node_tag: t}]":                                                   "",
	"groups: [{group: g, sources: [cam], keep_last: 500, node_tag: u}]":                                                  "node_tag deletes up to 10 waiting frames",
	"mappings: [{source_id: cam, cluster: a, metadata: {groups: true}}]":                                                 "metadata.history deletes up to 7 frames of the history",
	"mappings: [{source_id: cam, cluster: a, metadata: {history: 8}}]":                                                   "metadata.history deletes up to 7 frames of the history",
	"mappings: [{source_id: cam, cluster: a, metadata: {groups: true, history: 9}}]":                                     "",
	"clusters: [{name: b, node_tag: t}]\nmappings: [{source_id: cam, cluster: b, metadata: {groups: true, history: 8}}]": "cluster deletes up to 7 frames of the history",
	"ingestions: [{source_id: cam}]":                                                                                     "record deletes 10 frames waiting to be recorded",
	ingestionCam + "retention: {frames: 4}}]":                                                                            "retention.frames deletes 6 frames",
	ingestionCam + "retention: {bytes: 15MiB}}]":                                                                         "retention.bytes deletes 3 frames of average size",
	ingestionCam + "retention: {age_ms: 1000}}]":                                                                         "retention.age_ms deletes 10 frames at that age",
	ingestionCam + "retention: {frames: 10, bytes: 20MiB}, ttl_ms: 1}]":                                                  "",
	"ingestions: [{source_id: new, retention: {age_ms: 1}}]":                                                             "",
	clusterA + "}]": "backup deletes the copy on disk of 10 frames",
	clusterA + "backup: true, max_memory: 16MiB}]":                                                  "max_memory deletes up to 10 frames of groups and histories",
	clusterA + "backup: true, max_memory: 64MiB}]":                                                  "",
	clusterA + "backup: true, max_memory_policy: allkeys-lru}]":                                     "max_memory_policy deletes once the cluster is full, up to 10 frames",
	storageDB + "storage_size: 500Mi}]":                                                             "storage_size deletes 6 segments of recordings, of average size",
	"storage: [{framedb_id: wide, node_tag: t}]":                                                    "replicas.tikv deletes up to 10 segments of recordings",
	"ingestions: [{source_id: g.cam, retention: {frames: 1}}]":                                      "retention.frames deletes 1 frame",
	storageDB + "storage_size: 2G}]":                                                                "",
	storageDB + "backup: {schedule: '@daily', target: s3, keep: 2}}]":                               "backup.keep deletes 2 backups after the next one",
	storageDB + "backup: {schedule: '@daily', target: s3, keep: 4}}]":                               "",
	"storage: [{framedb_id: lost, node_tag: t, backup: {schedule: '@daily', target: s3, keep: 1}}]": "backup.keep deletes 3 backups after the next one",

	"buckets: [{name: files, node_tag: t, size: 500MiB}]":                                      "size deletes 6 segments of recordings, of average size",
	"buckets: [{name: files, node_tag: t, expire: {raw/: 7d}}]":                                "expire.raw/ deletes 1 object now, and 0 more at that age",
	"buckets: [{name: files, node_tag: t, size: 2G, storage_size: 500Mi}]":                     "",
	"buckets: [{name: files, node_tag: t, backup: {schedule: '@daily', target: s3, keep: 2}}]": "backup.keep deletes 2 backups after the next one",
}

func TestMeasureCountsWhatEachFieldDeletes(t *testing.T) {
	for text, want := range lossCases {
		if got := lossesOf(t, text, busy(), stored()); got != want {
			t.Errorf("%s:\ngot  %q\nwant %q", text, got, want)
		}
	}
}

func TestMeasureTakesUnseenDataForLost(t *testing.T) {
	d, down := busy(), errors.New("down")
	d.queues.Groups, d.queues.Unreachable = nil, map[wire.ClusterName]string{"a": "down"}
	data := Data{
		Objects: func(context.Context, wire.FrameDBID) (*objects.Store, error) { return nil, down },
		Backups: func(context.Context, wire.FrameDBID, wire.BackupTargetName) ([]wire.Backup, error) { return nil, down },
	}
	for text, want := range lossCases {
		if got := lossesOf(t, text, d, data); want != "" && !strings.Contains(got, "an unknown amount") {
			t.Errorf("%s: got %q", text, got)
		}
	}
}

// harmless lists the fields whose new value deletes nothing that exists, or that cannot change.
var harmless = map[string]string{
	"clusters":   "name node_tag node across_nodes replicas quorum enable_metrics down_after_ms failover_timeout_ms parallel_syncs tls recreate_empty settings metadata kubernetes",
	"storage":    "framedb_id node_tag parameters external exclusive kubernetes password_file bodies copies",
	"buckets":    "name node_tag node each_node store external password_file engine storage_size replicas parameters kubernetes copies",
	"links":      "bucket folder origin node shared exclude no_default_excludes follow_symlinks",
	"mappings":   "source_id node_tag",
	"ingestions": "source_id target sizes ref_count ack batch_frames batch_bytes linger_ms ttl_ms queue directory camera camera_file fps pixels keyframes rotate fit on_demand",
	"groups":     "group spread forward",

	"recorded_stages": "stage instance keep_ms",
}

func TestEachFieldIsMeasuredOrHarmless(t *testing.T) {
	nameOf := func(f reflect.StructField) string { return strings.Split(f.Tag.Get("json"), ",")[0] }
	for _, list := range reflect.VisibleFields(reflect.TypeFor[Manifest]()) {
		if nameOf(list) == "" {
			continue
		}
		known := strings.Fields(harmless[nameOf(list)])
		for text, loss := range lossCases {
			if field, _, _ := strings.Cut(loss, " "); strings.Contains(text, nameOf(list)+": [") {
				known = append(known, strings.Split(field, ".")[0])
			}
		}
		for _, f := range reflect.VisibleFields(list.Type.Elem()) {
			if name := nameOf(f); name != "" && !slices.Contains(known, name) {
				t.Errorf("%s.%s is new: give it a risk in losses.go and a case in lossCases, or list it in harmless", nameOf(list), name)
			}
		}
	}
}

func TestPlanShowsValuesButNoSecrets(t *testing.T) {
	for text, want := range map[string]string{
		clusterA + "max_memory: 2GiB, settings: {hz: 20}}]":                                     `[max_memory: 1073741824 -> 2147483648 settings.hz: (not set) -> "20"]`,
		storageDB + "password_file: new}]":                                                      "[password: (hidden) -> (hidden)]",
		"ingestions: [{source_id: cam, fps: 0.5, camera: {url: 'rtsp://u:secret@h:1/secret'}}]": `[camera.url: (not set) -> "rtsp://h:1/..." fps: (not set) -> 0.5 target: "db" -> (not set)]`,
		"ingestions: [{source_id: cam, camera: {url: 'rtsp://h:1/a', login: 'u:secret'}}]":      `[camera.login: (hidden) -> (hidden) camera.url: (not set) -> "rtsp://h:1/..." target: "db" -> (not set)]`,
	} {
		p, err := planOf(t, text, running(), false)
		if err != nil || len(p.Changes) != 1 || fmt.Sprint(p.Changes[0].Values) != want {
			t.Errorf("%s:\ngot  %+v, %v\nwant %s", text, p, err, want)
		}
	}
}
