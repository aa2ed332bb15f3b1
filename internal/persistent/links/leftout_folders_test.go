package links_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestLeftOutNames(t *testing.T) {
	runCases(t, map[string]func(*fixture){"count for the folders above their link": leftOutCountsAbove})
}

func leftOutCountsAbove(fx *fixture) {
	fx.origin.WriteAll(map[string]string{"caf\xe9": "", "sub/a": ""})
	must(fx.t, fx.tryLink(wire.LinkSpec{Folder: "trips/2026/", Origin: fx.origin.Path}))
	fx.scan("trips/2026/")

	for folder, want := range map[string]int{"": 1, "trips/": 1, "trips/2026/": 1, "trips/2026/sub/": 0} {
		got, err := fx.Buckets.Links().LeftOut(fx.t.Context(), "corpus", folder)
		if err != nil || len(got) != want {
			fx.t.Errorf("%q: got %+v and %v, want %d reasons", folder, got, err, want)
		}
	}
}
