package storage

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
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
			if isNamed != want || (len(plan.Actions) == 0) != want {
				t.Errorf("%+v, new %v: got %q, want it refused: %v", c, isNew, plan.text(), want)
			}
		}
	}
}
