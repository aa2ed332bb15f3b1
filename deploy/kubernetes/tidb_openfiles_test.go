package kubernetes

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Any change of its configuration restarts TiKV.
func TestTiKVOpenFilesOfAUserGetNoSecondLimitInAnUpgrade(t *testing.T) {
	d := tidbDesign(t, nil)
	old := &unstructured.Unstructured{Object: content{
		"spec": content{"template": content{"spec": content{"config": "rocksdb.max-open-files = 4096\n"}}},
	}}

	objects, _, err := d.build(&tidbView{objects: map[kind]*unstructured.Unstructured{kindTiKV: old}})
	if err != nil {
		t.Fatal(err)
	}
	got := text(objects[slices.Index(tidbKinds, kindTiKV)], "spec", "template", "spec", "config")
	if strings.Contains(got, "raftdb."+openFilesName) {
		t.Errorf("got %q, want no limit for raftdb", got)
	}
}
