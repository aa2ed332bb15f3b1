package client_test

import (
	"encoding/json"
	"fmt"
	"image"
	"os"
	"reflect"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func frameWith(meta []byte, size, largest string) *client.Frame {
	f := wire.ConsumedFrame{Key: "cam?0?0__1__" + size, Meta: meta, Largest: largest}
	fmt.Sscanf(size, "%dx%d", &f.Width, &f.Height)
	return &client.Frame{ConsumedFrame: f}
}

func TestBoxesFollowTheSharedCases(t *testing.T) {
	var cases []struct {
		Name, Size, Largest string
		Meta                json.RawMessage
		Want                any
	}
	text, err := os.ReadFile("testdata/boxes.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range cases {
		var got any
		text, _ := json.Marshal(frameWith(c.Meta, c.Size, c.Largest).Boxes())
		if json.Unmarshal(text, &got) != nil || !reflect.DeepEqual(got, c.Want) {
			t.Errorf("%s: got %s, want %v", c.Name, text, c.Want)
		}
	}
}

func TestBoxesMayHaveNamedCorners(t *testing.T) {
	const meta = `{"boxes": [{"label": "cat", "box": {"xmin": 1, "ymin": 2, "xmax": 30, "ymax": 40}}, {"box": {"xmin": 1}}]}`
	got := frameWith([]byte(meta), "64x48", "").Boxes()
	if want := image.Rect(1, 2, 30, 40); len(got) != 1 || got[0].Rect != want || got[0].Label != "cat" {
		t.Errorf("got %v, want a cat at %v", got, want)
	}
}

// FuzzBoxes checks that boxes lie within the picture, and stay the same when they are forwarded.
func FuzzBoxes(f *testing.F) {
	f.Add(`{"boxes_size":"7x9","unpadded_size":"999999x1","boxes":[[-1,2,3e8,4],{"box":[1,2,3,4],"label":"a","score":1}]}`)
	f.Fuzz(func(t *testing.T, meta string) {
		boxes := frameWith([]byte(meta), "64x48", "").Boxes()
		for _, b := range boxes {
			if !b.Rect.In(image.Rect(0, 0, 64, 48)) {
				t.Errorf("%v leaves the picture", b.Rect)
			}
		}

		forwarded, _ := json.Marshal(map[string]any{"boxes": boxes})
		if again := frameWith(forwarded, "64x48", "").Boxes(); !reflect.DeepEqual(again, boxes) {
			t.Errorf("got %v, want %v", again, boxes)
		}
	})
}
