package kubernetes

import (
	"fmt"
	"maps"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/framedb/framedb/client/wire"
)

func TestNodeMarksFollowTheBucketsAndSpareThoseOfOthers(t *testing.T) {
	const autoscaler, karpenter = "cluster-autoscaler.kubernetes.io/scale-down-disabled", "karpenter.sh/do-not-disrupt"
	labels, annotations := map[string]string{"framedb": "site"}, map[string]string{karpenter: "true"}
	node := &metav1.ObjectMeta{Labels: maps.Clone(labels), Annotations: maps.Clone(annotations)}

	merge := func(into map[string]string, changes map[string]any) {
		for key, value := range changes {
			delete(into, key)
			if value != nil {
				into[key] = value.(string)
			}
		}
	}
	mark := func(buckets ...wire.FrameDBID) {
		t.Helper()
		changes := planMarks(node, buckets, len(buckets) > 0)
		merge(node.Labels, changes.Labels)
		merge(node.Annotations, changes.Annotations)

		if again := planMarks(node, buckets, len(buckets) > 0); len(again.Labels)+len(again.Annotations) > 0 {
			t.Errorf("%v: got the changes %v for a marked node, want none", buckets, again)
		}
	}

	mark("corpus", "video")
	mark("video")
	if got, want := fmt.Sprint(node.Labels), "map[bucket.framedb/video:true framedb:site]"; got != want {
		t.Errorf("got the labels %s, want %s", got, want)
	}
	if node.Annotations[autoscaler] != "true" || node.Annotations[karpenter] != "true" {
		t.Errorf("got the annotations %v, want those of both autoscalers", node.Annotations)
	}

	mark()
	if !maps.Equal(node.Labels, labels) || !maps.Equal(node.Annotations, annotations) {
		t.Errorf("got %v and %v without buckets, want what the administrator had set", node.Labels, node.Annotations)
	}
}

func TestNodeMarksKeepANodeWhoseFoldersAwaitAdoption(t *testing.T) {
	fx := newFakeFixture(t)
	fx.ownNode(nil)
	fx.marks.seen = &metav1.ObjectMeta{}
	fx.MarkNode(fx.ctx, nil, true)

	node, err := fx.cfg.Client.Nodes().Get(fx.ctx, string(fx.cfg.Node), metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range keepNodeAnnotations {
		if node.Annotations[key] != "true" {
			t.Errorf("got the annotations %v, want %s", node.Annotations, key)
		}
	}
}
