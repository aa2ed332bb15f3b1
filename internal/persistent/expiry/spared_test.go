package expiry_test

import (
	"context"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/expiry"
	"github.com/framedb/framedb/raftstore/state"
)

// fixedListing is a backend that lists the same objects for each request.
type fixedListing struct {
	objects.Backend
	page objects.Page
}

func (l fixedListing) List(context.Context, objects.ListOptions) (objects.Page, error) {
	return l.page, nil
}

func TestLossLeavesOutLinkedFiles(t *testing.T) {
	now := time.Now()
	store := objects.New(fixedListing{page: objects.Page{Objects: []objects.Info{
		{Key: "raw/link/new", Modified: now, Linked: true},
		{Key: "raw/link/old", Modified: now.Add(-week), Linked: true},
		{Key: "raw/old", Modified: now.Add(-week)},
	}}})

	var loss expiry.Loss
	err := loss.Add(t.Context(), store, wire.ExpiryRule{Folder: "raw/", AgeMS: week.Milliseconds()}, now)
	if want := (expiry.Loss{Now: 1}); err != nil || loss != want {
		t.Errorf("got %+v and %v, want %+v", loss, err, want)
	}
}

func TestSweeperKeepsAnObjectOfUnknownAge(t *testing.T) {
	t.Setenv("FRAMEDB_TEST_ENGINE", "sqlite")
	f := newFixture(t, nil)
	f.put("raw/old")
	f.age(week)
	f.put("raw/damaged")
	_, err := f.bucket.DB.Exec("UPDATE framedb_objects SET meta = ? WHERE k = ?", []byte{0xff}, []byte("raw/damaged"))
	f.check(err)

	f.setRule("raw/=7d")
	f.check(f.sweep())
	f.wantKeys("raw/damaged")
}

func TestSweeperDeletesNothingDuringAnAdoption(t *testing.T) {
	t.Setenv("FRAMEDB_TEST_ENGINE", "sqlite")
	f := newFixture(t, nil)
	f.put("raw/a")
	f.age(week)
	f.setRule("raw/=7d")

	f.leader.Must(t, state.RegisterNode{Node: wire.Node{Name: "n1"}})
	row, _ := f.leader.View().Persistent("corpus")
	f.leader.Must(t, state.AdoptBucket{
		ID: row.ID, Spec: row.StorageSpec, Password: "of-the-bucket", Adoption: wire.AdoptionAsIs, Replaces: row.CreateIndex,
	})

	f.check(f.sweep())
	f.wantKeys("raw/a")
}

func TestEarliestLeavesOutWhatRulesSpare(t *testing.T) {
	now := time.Now()
	rules := wire.ExpiryRules{{Folder: wire.WholeBucket, AgeMS: week.Milliseconds()}, {Folder: "tmp/", AgeMS: 1000}}

	for _, c := range []struct {
		object objects.Info
		want   time.Time
	}{
		{objects.Info{Key: "plain", Modified: now}, now.Add(week)},
		{objects.Info{Key: "tmp/plain", Modified: now}, now.Add(time.Second)},
		{objects.Info{Key: "linked", Modified: now, Linked: true}, time.Time{}},
		{objects.Info{Key: "damaged", Damaged: true}, time.Time{}},
	} {
		if got := expiry.Earliest(rules, &c.object); !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", c.object.Key, got, c.want)
		}
	}
}
