package persistent

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/raftstore/state"
)

func TestPlanLeavesTheDatabaseOfAnotherBucketAlone(t *testing.T) {
	t.Parallel()
	const own, other, plain = "0123456789abcdef", "ffffffffffffffff", ""

	for _, c := range []struct {
		row, data      string
		ifNew, ifReady bool // whether it is refused
	}{
		{row: own, data: own},
		{row: own, data: plain},
		{row: own, data: deploy.UnknownBucket},
		{row: own, data: other, ifNew: true, ifReady: true},
		{row: plain, data: plain},
		{row: plain, data: deploy.UnknownBucket, ifNew: true},
		{row: plain, data: other, ifNew: true, ifReady: true},
	} {
		for isNew, want := range map[bool]bool{true: c.ifNew, false: c.ifReady} {
			in := healthy()
			if isNew {
				in = fresh()
			}
			if c.row != plain {
				in.Row.Bodies = &wire.Bodies{Identity: c.row}
			}
			in.Past, in.Seen = Past{}, healthy().Seen
			in.Seen.Data = deploy.StorageData{Place: "/data/storage/disk", Bucket: c.data}

			plan := MakePlan(in)
			isNamed := strings.Contains(plan.Report.Reason, "/data/storage/disk has the database of another bucket")
			isHidden := plan.Report.URL == "" && plan.Report.Ready == wire.StorageReplicas{}
			if isNamed != want || isHidden != want || (len(plan.Actions) == 0) != want {
				t.Errorf("%+v, new %v: got %q, want it refused: %v", c, isNew, plan.text(), want)
			}
		}
	}
}

// An earlier version may have started the instance on that database, so it is not refused.
func TestRemovalOfAReadyInstanceKeepsTheDatabaseOfABucket(t *testing.T) {
	t.Parallel()
	in := healthy()
	seen := deploy.Storage{Data: deploy.StorageData{Place: "/data/storage/disk", Bucket: deploy.UnknownBucket}}

	if got := new(worker).fateOf(t.Context(), &in.Row, state.Secret{}, &seen); got != buckets.Keep {
		t.Errorf("got %q, want the database kept", got)
	}
}

// The removal of a later bucket with its name may have set its database aside.
func TestPlanNamesWhereTheDatabaseOfABucketMayBe(t *testing.T) {
	t.Parallel()
	in := healthy()
	in.Row.Bodies, in.Bound, in.Seen = &wire.Bodies{}, true, Observation{}

	if got := MakePlan(in).Report.Reason; !strings.Contains(got, ".set-aside-") {
		t.Errorf("got %q, want the folder to be named", got)
	}
}
