package links

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestLeftOutNameCountsForAJobThatMaySelectIt(t *testing.T) {
	images := wire.ScanLinks{Folder: "photos/", Selection: &wire.JobSelection{Kind: wire.KindImage, Exclude: []string{"old"}}}

	for _, c := range []struct {
		key  string
		why  wire.LeftOutReason
		want bool
	}{
		{"photos/a.jpg", wire.LeftOutInvalidName, true},
		{"photos/a.txt", wire.LeftOutInvalidName, false},
		{"photos/trip/", wire.LeftOutInvalidName, true},
		{"photos/trip", wire.LeftOutUnreadable, true}, // nobody knows whether it is a directory
		{"photos/old", wire.LeftOutUnreadable, false},
	} {
		if got := maySelect(images, c.key, c.why); got != c.want {
			t.Errorf("%s (%s): got %t, want %t", c.key, c.why, got, c.want)
		}
	}
}
