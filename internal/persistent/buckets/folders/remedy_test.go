package folders

import (
	"strings"
	"testing"
)

func TestRemedyForLostDatabaseNamesThePlaceOfEachEngine(t *testing.T) {
	remedy := (&Dir{path: "/bodies/corpus.1"}).RemedyForLostDatabase()
	for _, place := range []string{"/bodies/corpus.1/database", "/bodies/corpus.1/sqlite"} {
		if !strings.Contains(remedy, place) {
			t.Errorf("got %q, want it to name %s", remedy, place)
		}
	}
}
