package framewrite

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
)

var testKey = wire.NewFrameKey("cam", 0, 0, 1)

func sizesNamed(names ...string) (sizes []Size) {
	for _, name := range names {
		sizes = append(sizes, Size{name, []byte("pixels of " + name)})
	}
	return sizes
}

func targetWith(text string) Target {
	return Target{Tag: "a", Metadata: metadata.Parse([]byte(text))}
}

func TestPlanFollowsTheCasesThatPythonShares(t *testing.T) {
	var cases []struct {
		Name     string
		Mappings []json.RawMessage
		Sizes    []string
		Meta     json.RawMessage
		Writes   []*struct {
			Sizes    []string
			Count    int64
			Announce bool
		}
		Refused *wire.Error
	}
	text, err := os.ReadFile("testdata/plan.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}
	for _, c := range cases {
		f := Frame{Key: testKey, Sizes: sizesNamed(c.Sizes...), Time: time.Unix(7, 0), Format: "rgb24", Meta: string(c.Meta)}
		var targets []Target
		for _, m := range c.Mappings {
			targets = append(targets, targetWith(string(m)))
		}
		var want []Write
		for i, w := range c.Writes {
			if want = append(want, Write{}); w != nil {
				want[i] = Write{Key: f.Key, Sizes: sizesNamed(w.Sizes...), Count: w.Count, Time: f.Time, Format: f.Format, Meta: f.Meta, Announce: w.Announce}
			}
		}
		got, err := Plan(f, targets, Rules{})
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v; want %+v", c.Name, got, err, want)
		}
		if e := wire.AsError(err); c.Refused != nil && (e == nil || e.Code != c.Refused.Code || e.Field != c.Refused.Field) {
			t.Errorf("%s: got %+v, want %+v", c.Name, e, c.Refused)
		}
	}
}

func TestPlanFollowsTheRulesOfEachWriter(t *testing.T) {
	two, archive := sizesNamed("8x8", "4x4"), Target{Storage: "archive"}
	local := targetWith(`{"groups":true,"local_source":true}`)
	for _, c := range []struct {
		name   string
		frame  Frame
		target Target
		rules  Rules
		want   string // the pairs without their prefix, or the error's code and field
	}{
		{"chosen", Frame{Sizes: two}, targetWith(`{"sizes":["2x2"],"ref_count":0,"groups":1}`), Rules{Chosen: true}, "count=1 8x8 4x4"},
		{"ingestion's settings", Frame{Sizes: two}, targetWith(`{"sizes":["8x8"],"ref_count":0}`), Rules{Sizes: []string{"4x4"}, Count: 5}, "count=5 4x4"},
		{"the frame's count", Frame{Sizes: two, Count: new(int64(7))}, targetWith(`{}`), Rules{Count: 5}, "count=7 8x8 4x4"},
		{"the frame's count of 0", Frame{Sizes: two, Count: new(int64(0))}, targetWith(`{}`), Rules{}, ""},
		{"storage", Frame{Sizes: two, Count: new(int64(0)), TTL: time.Hour, Format: "rgb24"}, archive, Rules{}, "8x8 4x4"},
		{"a TTL with bgr24", Frame{Sizes: two, TTL: time.Hour, Format: "bgr24"}, targetWith(`{}`), Rules{}, "count=1 8x8 4x4"},
		{"a TTL with rgb24", Frame{Sizes: two, TTL: time.Hour, Format: "rgb24"}, targetWith(`{}`), Rules{}, "invalid_argument format"},
		{"meta for storage", Frame{Sizes: two, Meta: "1"}, archive, Rules{}, "conflict meta"},
		{"meta that is not JSON", Frame{Sizes: two, Meta: "{"}, local, Rules{}, "invalid_argument meta"},
		{"a size twice", Frame{Sizes: sizesNamed("8x8", "8x8")}, local, Rules{Chosen: true}, "invalid_argument sizes"},
		{"replicas of a local source", Frame{Sizes: two}, local, Rules{Replicas: 1}, "conflict replicas"},
	} {
		c.frame.Key = testKey
		var got []string
		if writes, err := Plan(c.frame, []Target{c.target}, c.rules); err != nil {
			got = []string{string(wire.CodeOf(err)), wire.AsError(err).Field}
		} else {
			for _, p := range writes[0].Pairs() {
				if p.Key == testKey.Count() {
					p.Key = fmt.Sprintf("count=%s", p.Value)
				}
				got = append(got, strings.TrimPrefix(p.Key, testKey.Data("")))
			}
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
