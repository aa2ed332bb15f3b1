package links_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestTakeover(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"keeps the settings and the rows": takeoverKeepsTheLink,
		"needs the mount":                 takeoverNeedsTheMount,
		"of a link without files":         takeoverOfAnEmptyLink,
		"accepts no replaced directory":   takeoverKeepsTheGrant,
	})
}

func (fx *fixture) linkShared(origin string) {
	fx.t.Helper()
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "photos/", Origin: origin, Shared: true, Exclude: []string{"*.tmp"}}))
	fx.scan("")
}

// wantTakeover lets a node try to take over, and checks which node has the link then.
func (fx *fixture) wantTakeover(by, want wire.NodeName) {
	fx.t.Helper()
	err := fx.otherAgent(by).TakeOver(fx.t.Context(), "corpus")
	if got := fx.status().Node; got != want {
		fx.t.Errorf("got the node %s and %v, want %s", got, err, want)
	}
}

func takeoverKeepsTheLink(fx *fixture) {
	fx.write("a", "b.tmp", "Thumbs.db")
	fx.linkShared(fx.origin.Path)
	fx.write("c")
	fx.wantTakeover("n2", "n2")

	statuses, err := fx.otherAgent("n2").Scan(fx.t.Context(), "corpus", wire.ScanLinks{}, nil)
	must(fx.t, err)
	wantCounts(fx.t, *statuses[0].Scan, 2, 1, 0, 0)
	fx.wantFiles("a", "c")
}

func takeoverNeedsTheMount(fx *fixture) {
	fx.write("a")
	fx.linkShared(fx.origin.Path)

	fx.origin.Unmount()
	fx.wantTakeover("n2", "n1")

	fx.write("a") // the node's own file of that name
	fx.wantTakeover("n2", "n1")

	fx.origin.Remove("a")
	fx.origin.Mount()
	fx.write("a") // on a disk of its own, whose root has the same inode
	fx.wantTakeover("n2", "n1")

	onNAS := fx.otherAgent("n2") // there, it means that all files have changed
	onNAS.TakeMountsForRemote()
	if err := onNAS.TakeOver(fx.t.Context(), "corpus"); fx.status().Node != "n2" {
		fx.t.Errorf("got the node %s and %v on a network file system, want n2", fx.status().Node, err)
	}
}

func takeoverOfAnEmptyLink(fx *fixture) {
	fx.linkShared(fx.origin.Path)

	fx.origin.Unmount()
	fx.wantTakeover("n2", "n1")

	fx.write("a")
	fx.wantTakeover("n2", "n2")
}

func takeoverKeepsTheGrant(fx *fixture) {
	fx.origin.WriteAll(map[string]string{"ours/pay": "ours", "theirs/pay": "theirs"})
	fx.linkShared(fx.origin.Join("ours"))
	fx.wantTakeover("n2", "n2")

	fx.divert("ours", "theirs") // before the new node's first scan
	statuses, err := fx.otherAgent("n2").Scan(fx.t.Context(), "corpus", wire.ScanLinks{}, nil)
	if err != nil || statuses[0].State != wire.LinkUnavailable {
		fx.t.Errorf("got %+v and %v, want an unavailable link", statuses, err)
	}
}

// hookedStore calls a function before each proposal.
type hookedStore struct {
	control.Store
	before func(wire.RequestID)
}

func (s *hookedStore) Propose(ctx context.Context, id wire.RequestID, cmd state.Command) (state.Result, error) {
	s.before(id)
	return s.Store.Propose(ctx, id, cmd)
}

// A node has decided to take over, and its command reaches Raft after that of an admin.
func TestTakeoverUndoesNoChangeOfAnAdmin(t *testing.T) {
	t.Parallel()
	database := mysqltest.Start(t)

	for _, c := range []struct{ isUnlink, isInBetween bool }{{false, false}, {false, true}, {true, false}, {true, true}} {
		spec := wire.LinkSpec{Folder: "photos/", Origin: linktest.NewOrigin(t).Path, Node: "n1", Shared: true}
		taken := state.PutLink{Bucket: "corpus", Spec: spec}
		taken.Spec.Node = "n2"

		var store control.Store
		api := apitest.StartWith(t, func(cfg *httpapi.Config) {
			store = cfg.Store
			cfg.Store = &hookedStore{store, func(id wire.RequestID) {
				if c.isInBetween && strings.HasPrefix(string(id), "link-takeover") {
					store.Propose(t.Context(), id, taken)
				}
			}}
		})
		api.Bucket("corpus", database)
		linksNow := func() []wire.Link {
			p, _ := store.View().Persistent("corpus")
			return p.Links
		}

		api.Propose(state.PutLink{Bucket: "corpus", Spec: spec})
		id := links.TakeoverID("corpus", linksNow()[0].ModifyIndex)

		var err error
		if c.isUnlink {
			_, err = api.Client().RemoveLink(t.Context(), "corpus", spec.Folder)
		} else {
			spec.Exclude = []string{"private"}
			_, err = api.Client().CreateLink(t.Context(), "corpus", spec, 0)
		}
		must(t, err)
		store.Propose(t.Context(), id, taken)

		got := linksNow()
		if (c.isUnlink && len(got) > 0) || (!c.isUnlink && !slices.Equal(got[0].Exclude, spec.Exclude)) {
			t.Errorf("%+v: got %+v, want the admin's change", c, got)
		}
	}
}
