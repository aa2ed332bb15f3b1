package groupstore

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func forwardable(source wire.SourceID, meta string) *Delivery {
	return &Delivery{Mark: "17", Frame: wire.NewFrameKey(source, 0, 0, 1), Meta: []byte(meta)}
}

func TestForwardedMetaLaysKeysOverTheOldOnes(t *testing.T) {
	const origin = `{"origin":"cam",`
	for _, c := range []struct{ source, old, given, want string }{
		{"cam", ``, ``, `"origin_id":"cam-17"}`},
		{"cam", `{"a":1,"b":12345678901234567890}`, ` {"a": "<é>"}`, `"a":"<é>","b":12345678901234567890,"origin_id":"cam-17"}`},
		{"cam", `[1]`, `null`, `"meta":[1],"origin_id":"cam-17"}`},
		{"cam", `{"a":1}`, `"text"`, `"a":1,"meta":"text","origin_id":"cam-17"}`},
		{"cam", `{"origin":"x","origin_id":"x-1"}`, `{"origin":"y","origin_id":"y-1"}`, `"origin_id":"cam-17"}`},
		{"d.cam", `{"origin":"cam","origin_id":"cam-3"}`, `{"origin_id":7}`, `"origin_id":"cam-3"}`},
		{"cam", `{"boxes_size":"1x1"}`, `{"boxes":[]}`, `"boxes":[],"boxes_size":"8x8","origin_id":"cam-17"}`},
		{"cam", `{"boxes":[[1, 2, 3, 4]]}`, `{"boxes":[[1,2,3,4]]}`, `"boxes":[[1,2,3,4]],"origin_id":"cam-17"}`},
		{"cam", `{"boxes":[]}`, `{}`, `"boxes":[],"origin_id":"cam-17"}`},
		{"cam", ``, `{"boxes":[],"boxes_size":"2x2"}`, `"boxes":[],"boxes_size":"2x2","origin_id":"cam-17"}`},
	} {
		got, err := ForwardedMeta(forwardable(wire.SourceID(c.source), c.old), "cam", []byte(c.given), "8x8")
		if err != nil || string(got) != origin+c.want {
			t.Errorf("%s over %s: got %s, %v; want %s", c.given, c.old, got, err, origin+c.want)
		}
	}
}

func TestForwardedBoxesKeepACopiedSizeOnlyIfTheyAreTheOldOnes(t *testing.T) {
	const copied = `"origin_id":"cam-3","boxes_size":"2x2",`
	old := forwardable("d.cam", `{"origin":"cam",`+copied+`"boxes":[{"box":[0,0,1,1]},{"box":[1,1,2,2]}]}`)

	for given, want := range map[string]string{
		copied + `"boxes":[[0,0,4,4]]`:                       "8x8",
		copied + `"boxes":[{"box":[1.0,1,2,2],"label":"a"}]`: "2x2",
		`"boxes_size":"2x2","boxes":[[0,0,2,2]]`:             "2x2",
	} {
		got, err := ForwardedMeta(old, "cam", []byte("{"+given+"}"), "8x8")
		if err != nil || !strings.Contains(string(got), `"boxes_size":"`+want) {
			t.Errorf("%s: got %s, %v; want the size %s", given, got, err, want)
		}
	}
}

func TestForwardedMetaHasItsOwnLimit(t *testing.T) {
	text := func(key string, n int) string { return `{"` + key + `":"` + strings.Repeat("x", n) + `"}` }
	for given, want := range map[string]error{text("b", 12_000): nil, text("b", 12_400): wire.ErrTooLarge, `{"b":`: wire.ErrInvalidArgument} {
		if _, err := ForwardedMeta(forwardable("cam", text("a", 4000)), "cam", []byte(given), "8x8"); !errors.Is(err, want) {
			t.Errorf("%d bytes: got %v, want %v", len(given), err, want)
		}
	}
	if err := (&Announcement{Meta: []byte(text("a", wire.MaxMeta))}).Check(); !errors.Is(err, wire.ErrTooLarge) {
		t.Errorf("a writer's meta: got %v, want the limit of 4 KiB", err)
	}
}

// FuzzForwardedMeta checks that the next group can read whatever a stage is allowed to forward.
func FuzzForwardedMeta(f *testing.F) {
	f.Add(`{"a":1}`, `{"boxes":[[1,2,3,4]]}`)
	f.Add(`"\n"`, "{\n\"origin\":\"\xff\"}")
	f.Add(``, strings.Repeat("[", 100)+strings.Repeat("]", 100))
	f.Fuzz(func(t *testing.T, old, given string) {
		meta, err := ForwardedMeta(forwardable("cam", old), "cam", []byte(given), "8x8")
		if err != nil {
			return
		}
		d, err := ParseEntry("1 1 0 1 d.cam?0?0__1 8x8  " + string(meta))
		if err != nil || OriginOf(&d) != "cam" || !bytes.Equal(d.Meta, meta) {
			t.Errorf("%s comes back as %+v, %v", meta, d, err)
		}
	})
}
