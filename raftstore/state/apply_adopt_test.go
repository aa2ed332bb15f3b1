package state_test

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func adoptionOn(node wire.NodeName) state.AdoptBucket {
	spec := wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: &wire.Bodies{Node: node, Identity: "0123456789abcdef"}}
	spec.ApplyDefaults()
	return state.AdoptBucket{ID: "corpus", Spec: spec, Password: "secret", Adoption: wire.AdoptionAsIs}
}

func TestAdoptionFencesTheFormerOwner(t *testing.T) {
	l := newLog()
	for _, name := range []wire.NodeName{"n1", "n2"} {
		must(t, l.do(t, state.RegisterNode{Node: wire.Node{Name: name, Address: "10.0.0.1:5000", Tags: []wire.NodeTag{"site"}}}))
	}
	must(t, l.do(t, adoptionOn("n1")))
	former, _ := l.View().Persistent("corpus")

	takeover := adoptionOn("n2")
	takeover.Replaces = former.CreateIndex
	stranger := adoptionOn("n2")
	stranger.Replaces, stranger.Spec.Bodies.Identity = former.CreateIndex, "fedcba9876543210"

	for name, cmd := range map[string]state.AdoptBucket{"an outdated view": adoptionOn("n2"), "another identity": stranger} {
		if r := l.do(t, cmd); !errors.Is(r.Err, wire.ErrConflict) {
			t.Errorf("%s: got %v, want a conflict", name, r.Err)
		}
	}

	must(t, l.do(t, takeover))
	if r := l.do(t, takeover); !errors.Is(r.Err, wire.ErrConflict) {
		t.Errorf("a second adoption with the same view: got %v, want a conflict", r.Err)
	}
	if r := l.do(t, state.ReportStorage{ID: "corpus", Status: former.Status}); !errors.Is(r.Err, wire.ErrConflict) {
		t.Errorf("a report of the former owner: got %v, want a conflict", r.Err)
	}

	now, _ := l.View().Persistent("corpus")
	if now.Bodies.Node != "n2" || now.Status.Owner != "n2" || now.Status.Adoption != wire.AdoptionAsIs {
		t.Errorf("got %+v with %+v, want n2 to adopt it", now.Bodies, now.Status)
	}
	if got := l.View().LeftoversOn("n1"); len(got) != 1 {
		t.Errorf("got the leftovers %v, want one that stops the former node's database", got)
	}
}

// A late report from before a rebuild would say that the bucket is ready.
func TestAdoptionFencesTheEarlierReportsOfItsOwnNode(t *testing.T) {
	l := newLog()
	must(t, l.do(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "10.0.0.1:5000", Tags: []wire.NodeTag{"site"}}}))
	must(t, l.do(t, adoptionOn("n1")))
	former, _ := l.View().Persistent("corpus")

	rebuild := adoptionOn("n1")
	rebuild.Replaces, rebuild.Adoption = former.CreateIndex, wire.AdoptionRebuild
	must(t, l.do(t, rebuild))
	if r := l.do(t, state.ReportStorage{ID: "corpus", Status: former.Status}); r.Err == nil || r.Err.Code != wire.CodeConflict {
		t.Errorf("got %v, want a conflict", r.Err)
	}
}

// The removal may have deleted a part of the folder.
func TestAdoptionDoesNotEndARemoval(t *testing.T) {
	l := newLog()
	must(t, l.do(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "10.0.0.1:5000", Tags: []wire.NodeTag{"site"}}}))
	must(t, l.do(t, adoptionOn("n1")))
	former, _ := l.View().Persistent("corpus")
	must(t, l.do(t, state.RemoveStorage{ID: "corpus"}))

	again := adoptionOn("n1")
	again.Replaces = former.CreateIndex
	if r := l.do(t, again); r.Err == nil || r.Err.Code != wire.CodeConflict {
		t.Errorf("got %v, want a conflict", r.Err)
	}
}

func TestAdoptedLinkSharesItsIndexWithNoNewOne(t *testing.T) {
	l := newLog()
	must(t, l.do(t, state.RegisterNode{Node: wire.Node{Name: "n1", Address: "10.0.0.1:5000", Tags: []wire.NodeTag{"site"}}}))

	next := l.View().Index() + 2
	adoption := adoptionOn("n1")
	adoption.Links = []wire.Link{{LinkSpec: wire.LinkSpec{Folder: "a/", Origin: "/a", Node: "n1"}, CreateIndex: next}}
	must(t, l.do(t, adoption))
	must(t, l.do(t, state.PutLink{Bucket: "corpus", Spec: wire.LinkSpec{Folder: "b/", Origin: "/b", Node: "n1"}}))

	p, _ := l.View().Persistent("corpus")
	if a, b := p.Links[0], p.Links[1]; a.CreateIndex != next || b.ModifyIndex != next || b.CreateIndex == next {
		t.Errorf("got %+v and %+v, want only the adopted link to have the create index %d", a, b, next)
	}
}
