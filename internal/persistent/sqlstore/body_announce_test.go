package sqlstore

import (
	"slices"
	"testing"
)

func TestVersionsOfAGroupShareOnlyTheirFolder(t *testing.T) {
	t.Parallel()
	group := [][]version{make([]version, 2), make([]version, 1)}
	seen, folders := map[version]bool{}, map[byte]bool{}

	for range 100 {
		chooseVersions(group)
		folder := group[0][0][0]
		folders[folder] = true

		for _, v := range slices.Concat(group...) {
			if seen[v] || v[0] != folder {
				t.Fatalf("got %x, want a new version in the folder %02x", v, folder)
			}
			seen[v] = true
		}
	}
	if len(folders) < 10 {
		t.Errorf("got %d folders for 100 groups, want many", len(folders))
	}
}
