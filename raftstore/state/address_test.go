package state_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

func TestActiveAddressChangesOnlyByACurrentChoice(t *testing.T) {
	l := populated(t)
	expect := func(url, reason string) {
		t.Helper()
		if row, _ := l.View().Persistent("far"); row.Status.URL != url || row.Status.AddressReason != reason {
			t.Errorf("got %+v, want the URL %q and the reason %q", row.Status, url, reason)
		}
	}
	several := &wire.ExternalStorage{Address: "a:1", Fallbacks: "b:1"}
	must(t, l.do(t, state.CreateStorage{ID: "far", Spec: wire.StorageSpec{NodeTag: "node-1", External: several}}))
	must(t, l.do(t, state.ChooseAddress{ID: "far", Generation: 1, Address: "b:1", Reason: "a:1: down"}))

	for cmd, want := range map[state.ChooseAddress]wire.Code{
		{ID: "far", Generation: 1, Address: "a:1"}:                           wire.CodeConflict,
		{ID: "far", Generation: 2, FormerURL: "mysql://b:1", Address: "a:1"}: wire.CodeConflict,
		{ID: "far", Generation: 1, FormerURL: "mysql://b:1", Address: "c:1"}: wire.CodeInvalidArgument,
		{ID: "disk", Generation: 1, Address: "a:1"}:                          wire.CodeInvalidArgument,
		{ID: "nobody", Generation: 1, Address: "a:1"}:                        wire.CodeNotFound,
	} {
		if r := l.do(t, cmd); r.Err == nil || r.Err.Code != want {
			t.Errorf("%+v: got %v, want %s", cmd, r.Err, want)
		}
	}

	outdated := state.ReportStorage{ID: "far", Status: wire.StorageStatus{Phase: wire.PhaseReady, URL: "mysql://a:1"}}
	must(t, l.do(t, outdated))
	expect("mysql://b:1", "a:1: down")

	// With one address, the owner's reports decide again.
	must(t, l.do(t, state.UpdateStorage{ID: "far", UpdateStorage: wire.UpdateStorage{External: &wire.ExternalStorage{Address: "a:1"}}}))
	outdated.Status.AddressReason = "a:1: down"
	must(t, l.do(t, outdated))
	expect("mysql://a:1", "")
}
