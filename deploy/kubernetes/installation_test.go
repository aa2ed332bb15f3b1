package kubernetes

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"

	"github.com/framedb/framedb/client/wire"
)

func (fx *fixture) installation(node wire.NodeName) *Installation {
	return &Installation{Client: fx.client, Namespace: fx.cfg.Namespace, Node: node}
}

// addAgentPod adds a pod of the DaemonSet, as its controller creates it.
func (fx *fixture) addAgentPod(node string, isScheduled bool) {
	fx.t.Helper()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Name: "agent-" + node, Namespace: fx.cfg.Namespace, Labels: map[string]string{"app": "framedb-agent"},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "apps/v1", Kind: "DaemonSet", Name: "framedb-agent", UID: "set", Controller: new(true), BlockOwnerDeletion: new(true),
		}},
	}}

	onNode := corev1.NodeSelectorRequirement{Key: "metadata.name", Operator: corev1.NodeSelectorOpIn, Values: []string{node}}
	pod.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchFields: []corev1.NodeSelectorRequirement{onNode}}},
		},
	}}
	if isScheduled {
		pod.Spec.NodeName = node
	}

	if err := fx.fake.Tracker().Add(pod); err != nil {
		fx.t.Fatal(err)
	}
}

func TestInstallationLetsOneOfManyAgentsFound(t *testing.T) {
	fx := newFixture(t)
	var founders atomic.Int32
	var starting sync.WaitGroup
	for i := range 8 {
		starting.Go(func() {
			if fx.installation(wire.NodeName(fmt.Sprint("node", i))).Claim(fx.ctx, fmt.Sprint("data", i), nil) == nil {
				founders.Add(1)
			}
		})
	}
	starting.Wait()

	if got := founders.Load(); got != 1 {
		t.Errorf("got %d founders, want 1", got)
	}
}

func TestInstallationRefusesAFounderThatLosesTheRace(t *testing.T) {
	fx := newFakeFixture(t)
	theirs := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: deploymentRecord, Namespace: fx.cfg.Namespace}}
	fx.fake.PrependReactor("create", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return false, nil, fx.fake.Tracker().Add(theirs)
	})

	if err := fx.installation("node1").Claim(fx.ctx, "first", nil); err == nil {
		t.Error("got the claim, want a refusal")
	}
}

func TestInstallationSaysHowToBeginAgain(t *testing.T) {
	fx := newFixture(t)
	agent := fx.installation("node1")
	for range 2 { // a founding can fail after the claim
		if err := errors.Join(agent.Claim(fx.ctx, "first", nil), agent.CheckUnclaimed(fx.ctx, "first")); err != nil {
			t.Fatal(err)
		}
	}

	remedy := "kubectl -n " + fx.cfg.Namespace + " delete configmap framedb-deployment"
	for _, err := range []error{agent.Claim(fx.ctx, "wiped", nil), agent.CheckUnclaimed(fx.ctx, "wiped")} {
		if !errors.Is(err, wire.ErrConflict) || !strings.HasSuffix(err.Error(), remedy) {
			t.Errorf("got %v with another data directory, want a conflict with %q", err, remedy)
		}
	}

	if err := fx.client.ConfigMaps(fx.cfg.Namespace).Delete(fx.ctx, "framedb-deployment", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := agent.Claim(fx.ctx, "wiped", nil); err != nil {
		t.Errorf("got %v after the remedy, want the claim", err)
	}
}

func TestInstallationRecordsAnExistingDeploymentUntilItsUninstall(t *testing.T) {
	fx := newFakeFixture(t)
	fx.addAgentPod("node1", true)
	fx.addAgentPod("node2", true)
	if err := errors.Join(fx.installation("node1").Record(fx.ctx, "first"), fx.installation("node2").Record(fx.ctx, "second")); err != nil {
		t.Fatal(err)
	}

	if err := fx.installation("node3").Claim(fx.ctx, "third", []wire.NodeName{"node1", "node2"}); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("got %v for a new node, want a conflict", err)
	}

	record, err := fx.installation("node1").read(fx.ctx)
	if err != nil {
		t.Fatal(err)
	}
	// Blocking the owner's deletion would need a right on the DaemonSet.
	want := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "framedb-agent", UID: "set"}
	if got := record.OwnerReferences; len(got) != 1 || got[0] != want {
		t.Errorf("got the owners %+v, want %+v", got, want)
	}
}

func TestInstallationWaitsForAgentsThatMayHaveData(t *testing.T) {
	fx := newFakeFixture(t)
	fx.addAgentPod("node1", true)
	fx.addAgentPod("node2", true)
	fx.addAgentPod("node3", true)
	fx.addAgentPod("node4", false)

	agent := fx.installation("node1")
	for range 2 {
		if err := agent.Claim(fx.ctx, "first", []wire.NodeName{"node2"}); err == nil || !strings.Contains(err.Error(), "agents of node3, node4,") {
			t.Fatalf("got %v, want it to wait for node3 and node4", err)
		}
	}

	agent.waitingSince = time.Now().Add(-absentAgentsWait)
	if err := agent.Claim(fx.ctx, "first", []wire.NodeName{"node2"}); err != nil {
		t.Errorf("got %v after the wait, want the claim", err)
	}
}

func TestInstallationFoundsNothingWithoutTheAPIServer(t *testing.T) {
	fx := newFakeFixture(t)
	fx.apiDown.Store(true)

	if err := fx.installation("node1").Claim(fx.ctx, "first", nil); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("got %v, want unavailable", err)
	}
}

func TestInstallationKnowsWhoHasClaimed(t *testing.T) {
	fx := newFakeFixture(t)
	agent := fx.installation("node1")
	if agent.HasClaimed(fx.ctx, "first") {
		t.Error("got a claim without a record")
	}

	if err := agent.Claim(fx.ctx, "first", nil); err != nil {
		t.Fatal(err)
	}
	if own, other := agent.HasClaimed(fx.ctx, "first"), agent.HasClaimed(fx.ctx, "second"); !own || other {
		t.Errorf("got %t for the claim's directory and %t for another, want true and false", own, other)
	}
}

func TestInstallationIsNotRecordedAfterItsUninstall(t *testing.T) {
	fx := newFakeFixture(t)
	agent := fx.installation("node1")
	if err := errors.Join(agent.Record(fx.ctx, "first"), agent.CheckUnclaimed(fx.ctx, "second")); err != nil {
		t.Errorf("got %v, want no record from an agent whose pod is gone", err)
	}
}

func TestInstallationIsNotRecordedByAPodThatIsEnding(t *testing.T) {
	fx := newFakeFixture(t)
	pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "node1"}, ObjectMeta: metav1.ObjectMeta{
		Name: "agent", Namespace: fx.cfg.Namespace, Labels: map[string]string{"app": "framedb-agent"}, DeletionTimestamp: new(metav1.Now()),
	}}
	if err := fx.fake.Tracker().Add(pod); err != nil {
		t.Fatal(err)
	}

	agent := fx.installation("node1")
	if err := errors.Join(agent.Record(fx.ctx, "first"), agent.CheckUnclaimed(fx.ctx, "second")); err != nil {
		t.Errorf("got %v, want no record", err)
	}
}

func TestInstallationWaitsAgainAfterItsRecordIsDeleted(t *testing.T) {
	fx := newFakeFixture(t)
	fx.addAgentPod("node1", true)
	fx.addAgentPod("node2", true)

	agent := fx.installation("node1")
	agent.waitingSince = time.Now().Add(-absentAgentsWait)
	if err := fx.installation("node2").Record(fx.ctx, "with data"); err != nil {
		t.Fatal(err)
	}
	if err := agent.Claim(fx.ctx, "empty", nil); !errors.Is(err, wire.ErrConflict) {
		t.Fatalf("got %v, want a conflict", err)
	}

	if err := fx.client.ConfigMaps(fx.cfg.Namespace).Delete(fx.ctx, deploymentRecord, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := agent.Claim(fx.ctx, "empty", nil); err == nil || !strings.Contains(err.Error(), "agents of node2,") {
		t.Errorf("got %v, want it to wait for node2", err)
	}
}
