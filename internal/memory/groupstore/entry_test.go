package groupstore

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
)

func TestAnnouncementCheckNamesTheField(t *testing.T) {
	t.Parallel()
	nested := func(n int) []byte { return []byte(strings.Repeat("[", n) + `"\"[[{"` + strings.Repeat("]", n)) }
	for _, c := range []struct {
		a     Announcement
		field string
	}{
		{Announcement{Time: time.Unix(0, 0), Format: "image/x-raw", Meta: nested(100)}, ""},
		{Announcement{Time: time.UnixMilli(-1)}, "time"},
		{Announcement{Time: time.Unix(1_700_000_000_000, 0)}, "time"},
		{Announcement{Format: strings.Repeat("x", 65)}, "format"},
		{Announcement{Meta: nested(101)}, "meta"},
		{Announcement{Meta: []byte("\"\xe4\"")}, "meta"},
		{Announcement{Frame: wire.FrameKey{Prefix: "cam?a b?1"}}, "frame"},
	} {
		if err := c.a.Check(); (err == nil) != (c.field == "") || err != nil && wire.AsError(err).Field != c.field {
			t.Errorf("%+v: got %v, want an error in %q", c.a, err, c.field)
		}
	}
}

// A write is refused or its fields arrive as given. Whatever is read can be sent as JSON.
func FuzzEntry(f *testing.F) {
	f.Add(int64(0), "8x8", "bgr24", `{"a b":[1]}`)
	f.Add(int64(-5), "a b", "", "")
	f.Add(int64(1_700_000_000_123), "thumb@2x", "/../x", "\"\xff\"")
	f.Add(int64(1<<62), "?a,b", "a b", "null")
	f.Fuzz(func(t *testing.T, ms int64, size, format, meta string) {
		a := Announcement{Frame: wire.NewFrameKey("cam", 0, 0, 1), Time: time.UnixMilli(ms), Sizes: []string{"1x1", size}, Format: format, Meta: []byte(meta)}
		args := AnnounceArgs(a)
		d, err := ParseEntry(strings.Join([]string{"17", "003", "4", args[1], args[0], args[2], args[3]}, " "))
		if err == nil {
			text, err := json.Marshal(wire.ConsumedFrame{Key: d.Frame.Data(d.Sizes[len(d.Sizes)-1]), Time: d.Time, Format: d.Format, Meta: d.Meta})
			if err != nil || !utf8.Valid(text) {
				t.Fatalf("%+v cannot be sent: %q, %v", d, text, err)
			}
		}
		if a.Check() != nil || a.Time.IsZero() {
			return
		}
		if err != nil || args[1] == "0" || !d.Time.Equal(a.Time) || d.Format != format || string(d.Meta) != meta || d.Deliveries != 3 || d.Failures != 0 || d.Dropped != 4 {
			t.Fatalf("%+v arrives as %+v, %v", a, d, err)
		}
		if !slices.Equal(d.Sizes, a.Sizes) && (framekeys.CheckSizes(size) == nil || len(d.Sizes) != 1) {
			t.Fatalf("the sizes %q arrive as %q", a.Sizes, d.Sizes)
		}
	})
}
