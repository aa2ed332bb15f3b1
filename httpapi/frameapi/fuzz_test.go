package frameapi

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// FuzzFramePath checks that an accepted frame belongs to its source and round-trips
// through its keys.
func FuzzFramePath(f *testing.F) {
	f.Add("cam", "cam?0?0__7", "8x8")
	f.Add("cam", "cam?0?0__07", "8__8")
	f.Add("a:b@c", "a:b@c?1?2__18446744073709551615", "608x608")
	f.Fuzz(func(t *testing.T, source, frame, size string) {
		key, size, err := parseFrame(wire.SourceID(source), frame, size)
		if err != nil {
			if wire.CodeOf(err) != wire.CodeInvalidArgument {
				t.Errorf("%v", err)
			}
			return
		}
		data := key.Data(size)
		if err := checkKey(wire.SourceID(source), data); err != nil {
			t.Errorf("%q: %v", data, err)
		}
		if err := checkKey(wire.SourceID(source), key.Count()); err != nil {
			t.Errorf("%q: %v", key.Count(), err)
		}
		if back, s, ok := wire.ParseDataKey(data); !ok || back != key || s != size || key.String() != frame {
			t.Errorf("%q came back as %v %q", data, back, s)
		}
	})
}
