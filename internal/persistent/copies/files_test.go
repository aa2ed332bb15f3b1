package copies

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// lackingFiles returns a bucket whose member b has its database, but not its folder.
func lackingFiles() (Record, Facts) {
	record, facts := whole()
	facts.IsBucket, facts.Free = true, []wire.NodeName{"d"}

	report := facts.Reports["b"]
	report.Files = Files{Lacks: "its folder is missing", IsLost: true}
	facts.Reports["b"] = report
	return record, facts
}

func TestMoveOfABucketNeedsTwoOthersWithAllFiles(t *testing.T) {
	record, facts := lackingFiles()
	for _, c := range []struct {
		from, to wire.NodeName
		want     error
	}{{"c", "d", wire.ErrConflict}, {"c", "c", nil}, {"b", "d", nil}} {
		if _, err := Move(record, facts, wire.MoveStorage{From: c.from, To: c.to}, time.Now()); !errors.Is(err, c.want) {
			t.Errorf("from %s to %s: got %v, want %v", c.from, c.to, err, c.want)
		}
	}

	facts.Alive["c"], facts.Lost = false, map[wire.NodeName]bool{"c": true}
	if next := Decide(record, facts).Record; next.Member("c") == nil {
		t.Errorf("got the members %+v, want that c stays, because it may have the only second copy of a file", next.Members)
	}
}

func TestMemberWithoutItsFilesIsSyncedButNotComplete(t *testing.T) {
	record, facts := lackingFiles()
	got := Members("corpus", record, facts)[1]

	if got.Complete || !got.Synced || !strings.Contains(got.Reason, "folder") || got.Command != "framedb bucket move corpus --from b --to b" {
		t.Errorf("got %+v, want a synced, incomplete member with the move to its own node", got)
	}
}

// bucketFacts returns the facts of a bucket on the nodes of site.
func bucketFacts(t *testing.T, record Record, reports map[wire.NodeName]Report, filesRoom map[wire.NodeName]int64) Facts {
	store, nodes := site(t)
	nodes.FilesRoom = filesRoom

	row := &wire.PersistentInstance{StorageSpec: wire.StorageSpec{NodeTag: "site", Copies: Count, Bodies: &wire.Bodies{}}}
	return nodes.Facts(store.View(), &Stored{Row: row, Record: record, Reports: reports})
}

func TestMemberWithoutATicketStaysWhileItMayHaveTheOnlyFiles(t *testing.T) {
	// c has missed a cold start, while the others were still copying its files.
	record, running := whole()
	record.Members[2].Ticket = ""
	for _, node := range threeNodes[:2] {
		report := running.Reports[node]
		report.Files.Lacks = "it is copying files"
		running.Reports[node] = report
	}
	facts := bucketFacts(t, record, running.Reports, nil)
	facts.Alive["c"], facts.Lost["c"] = false, true

	wantMoved := func(want bool) {
		t.Helper()
		if next := Decide(record, facts).Record; (next.Member("c") == nil) != want {
			t.Errorf("got the members %+v, want that the replacement of c is %v", next.Members, want)
		}
		if _, err := Move(record, facts, wire.MoveStorage{From: "c"}, time.Now()); (err == nil) != want {
			t.Errorf("got %v, want that the move of c is %v", err, want)
		}
	}
	wantMoved(false)

	if _, err := Move(record, facts, wire.MoveStorage{From: "c", To: "c"}, time.Now()); err != nil {
		t.Errorf("got %v for a move that keeps the files, want none", err)
	}

	report := facts.Reports["a"]
	report.Files.Lacks = ""
	facts.Reports["a"] = report
	wantMoved(true)
}

func TestCopyGoesOnlyWhereTheFilesFit(t *testing.T) {
	record, running := whole()
	active := running.Reports["a"]
	active.Files.Size = 100
	running.Reports["a"] = active

	facts := bucketFacts(t, record, running.Reports, map[wire.NodeName]int64{"d": 99, "e": 100})
	if want := []wire.NodeName{"e"}; !slices.Equal(facts.Free, want) {
		t.Errorf("got %v as free, want %v", facts.Free, want)
	}
}

func TestMembersOfABucketInAStoreEndWhenItNoLongerNeedsThem(t *testing.T) {
	for _, c := range []struct {
		status wire.StorageStatus
		want   bool
	}{{wire.StorageStatus{}, false}, {wire.StorageStatus{StoreEmptied: true}, true}, {wire.StorageStatus{KeepData: true}, true}} {
		row := &wire.PersistentInstance{StorageSpec: wire.StorageSpec{Bodies: &wire.Bodies{Store: "ceph"}}, Status: c.status}
		row.Status.Phase = wire.PhaseRemoving
		if got := IsEnding(row); got != c.want {
			t.Errorf("%+v: got %v, want %v", c.status, got, c.want)
		}
	}
}
