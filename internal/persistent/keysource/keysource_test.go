package keysource_test

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/keysource"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

func TestResultBelongsToTheSourceOfItsInput(t *testing.T) {
	segment := "recordings/gate/2026-01-02/03/04-05.000" + recorded.Extension(wire.RecordedVideo)

	for key, want := range map[string]string{
		segment:                              "gate",
		"results/a/" + segment:               "gate",
		"results/b/results/a/" + segment:     "gate",
		"results/a/cam?0?0__7__8x8":          "cam",
		"results/a.failed/gate/0123456789ab": "gate",
		"results/a.failed/0123456789ab":      "",
		"results/a/docs/a.txt":               "",
		"results/a.json":                     "",
	} {
		if got, found := keysource.Of(objects.Key(key)); got != want || found != (want != "") {
			t.Errorf("%s: got %q and %v, want %q", key, got, found, want)
		}
	}
}
