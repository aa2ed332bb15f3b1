package wire

import "testing"

func TestLayoutFollowsFromSpec(t *testing.T) {
	for _, tc := range []struct {
		name   string
		bodies *Bodies
		copies int
		want   Layout
	}{
		{"empty spec", nil, 0, Layout{RowsOnly, false}},
		{"one copy", nil, 1, Layout{RowsOnly, false}},
		{"three copies", nil, 3, Layout{RowsOnly, true}},
		{"invalid number of copies", nil, 2, Layout{RowsOnly, true}},
		{"requested bucket", &Bodies{}, 0, Layout{FilesUnplaced, false}},
		{"requested member of a set", &Bodies{Set: "all"}, 1, Layout{FilesUnplaced, false}},
		{"bucket on a node", &Bodies{Node: "n1"}, 0, Layout{FilesOnNode, false}},
		{"bucket that is getting copies", &Bodies{Node: "n1"}, 3, Layout{FilesOnNode, true}},
		{"bucket with three copies", &Bodies{}, 3, Layout{FilesOnMembers, true}},
		{"bucket in a store", &Bodies{Store: "s3"}, 0, Layout{FilesInStore, false}},
		{"bucket in a store with three copies", &Bodies{Store: "s3"}, 3, Layout{FilesInStore, true}},
		{"both a store and a node", &Bodies{Store: "s3", Node: "n1"}, 0, Layout{FilesInStore, false}},
	} {
		spec := StorageSpec{Bodies: tc.bodies, Copies: tc.copies}
		got := spec.Layout()
		if got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
		if want := tc.bodies != nil; got.IsBucket() != want {
			t.Errorf("%s: got IsBucket %t, want %t", tc.name, got.IsBucket(), want)
		}
	}
}
