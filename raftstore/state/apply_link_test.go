package state_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestLinksOfASetReachLaterMembers(t *testing.T) {
	l := newLog()
	addMember := func(n int) {
		bodies := &wire.Bodies{Set: "site", Node: wire.NodeName(fmt.Sprint("n", n)), Identity: fmt.Sprintf("%016x", n)}
		spec := wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: bodies}
		must(t, l.do(t, state.CreateStorage{ID: wire.FrameDBID(fmt.Sprint("site-n", n)), Spec: spec, Password: "secret"}))
	}
	linksOf := func(id wire.FrameDBID) []wire.Link {
		p, _ := l.View().Persistent(id)
		return p.Links
	}

	addMember(1)
	shared := state.PutLink{Bucket: "site", Spec: wire.LinkSpec{Folder: "docs/", Origin: "/docs", Exclude: []string{"*.tmp"}}}
	must(t, l.do(t, shared))
	must(t, l.do(t, state.PutLink{Bucket: "site-n1", Spec: wire.LinkSpec{Folder: "own/", Origin: "/own", Node: "n1"}}))
	first := linksOf("site-n1")[0]

	addMember(2)
	must(t, l.do(t, shared)) // the same link again needs no scan
	want := first
	want.Node = "n2"
	if got := linksOf("site-n2"); !reflect.DeepEqual(got, []wire.Link{want}) || !reflect.DeepEqual(linksOf("site-n1")[0], first) {
		t.Errorf("got %+v for the later member, want only %+v", got, want)
	}

	shared.Spec.Origin = "/moved"
	must(t, l.do(t, shared))
	if got := linksOf("site-n2")[0]; got.CreateIndex != first.CreateIndex || got.ModifyIndex <= first.ModifyIndex {
		t.Errorf("got %+v after a change, want the create index of %+v, and a later modify index", got, first)
	}

	for _, spec := range []wire.LinkSpec{
		{Folder: "own/sub/", Origin: "/a"}, {Folder: "a/", Origin: "lake:raw/"}, {Folder: "a/", Origin: "/a", Shared: true}, {Folder: "a/", Origin: "/a", Node: "n1"},
	} {
		if r := l.do(t, state.PutLink{Bucket: "site", Spec: spec}); r.Err == nil || len(linksOf("site-n2")) != 1 {
			t.Errorf("%+v: got %v and the links %+v, want a refusal that changes nothing", spec, r.Err, linksOf("site-n2"))
		}
	}

	must(t, l.do(t, state.RemoveLink{Bucket: "site", Folder: "docs/"}))
	addMember(3)
	if got := len(linksOf("site-n1")) + len(linksOf("site-n2")) + len(linksOf("site-n3")); got != 1 {
		t.Errorf("got %d links after the removal, want only that of the first member", got)
	}
}

func TestLinkAndRecordingDoNotShareAFolder(t *testing.T) {
	l := newLog()
	spec := wire.StorageSpec{NodeTag: "site", Exclusive: true, Bodies: &wire.Bodies{Set: "site", Node: "n1", Identity: "0000000000000001"}}
	must(t, l.do(t, state.CreateStorage{ID: "site-n1", Spec: spec, Password: "secret"}))
	link := state.PutLink{Bucket: "site-n1", Spec: wire.LinkSpec{Folder: "recordings/calls/", Origin: "/calls", Node: "n1"}}

	wantConflict := func(c state.Command) {
		t.Helper()
		if err := asError(l.do(t, c).Err); !errors.Is(err, wire.ErrConflict) {
			t.Errorf("%+v: got %v, want a conflict", c, err)
		}
	}

	for _, name := range []wire.FrameDBID{"site", "site-n1"} {
		record := state.PutRecordedStage{RecordedStage: wire.RecordedStage{Stage: "faces", Instance: name}}

		must(t, l.do(t, link))
		wantConflict(record)
		must(t, l.do(t, state.RemoveLink{Bucket: link.Bucket, Folder: link.Spec.Folder}))

		must(t, l.do(t, record))
		wantConflict(link)
		must(t, l.do(t, state.DeleteRecordedStage{Stage: "faces"}))
	}
}
