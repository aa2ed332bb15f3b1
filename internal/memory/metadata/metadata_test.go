package metadata_test

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// testCase is an entry of testdata/cases.json. A field that is left out has its default.
type testCase struct {
	Metadata     json.RawMessage `json:"metadata"`
	Sizes        []string        `json:"sizes"`
	RefCount     *int64          `json:"ref_count"`
	Groups       bool            `json:"groups"`
	History      int             `json:"history"`
	BackPressure bool            `json:"back_pressure"`
	Unusable     []string        `json:"unusable"`
}

func sharedCases(t testing.TB) (cases []testCase) {
	text, err := os.ReadFile("testdata/cases.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatalf("%d cases: %v", len(cases), err)
	}
	return cases
}

func unusable(f metadata.Fields) (names []string) {
	for _, err := range []error{f.SizesErr, f.RefCountErr, f.GroupsErr, f.HistoryErr, f.BackPressureErr} {
		if err != nil {
			names = append(names, strings.TrimPrefix(wire.AsError(err).Field, "metadata."))
		}
	}
	return names
}

func TestParseMatchesSharedCases(t *testing.T) {
	for _, c := range sharedCases(t) {
		count := int64(1)
		if c.RefCount != nil {
			count = *c.RefCount
		}
		f := metadata.Parse(c.Metadata)
		got := fmt.Sprint(f.Sizes, f.RefCount, f.HasRefCount, f.Groups, f.History, f.BackPressure, unusable(f))
		want := fmt.Sprint(c.Sizes, count, c.RefCount != nil, c.Groups, max(c.History, 1), c.BackPressure, c.Unusable)
		if got != want || (f.Err() != nil) != (len(c.Unusable) > 0) {
			t.Errorf("%s:\n got %s, %v\nwant %s", c.Metadata, got, f.Err(), want)
		}
	}
}

func TestParseLimitsSizes(t *testing.T) {
	for n, usable := range map[int]bool{wire.MaxIngestSizes: true, wire.MaxIngestSizes + 1: false} {
		text, _ := json.Marshal(map[string]any{"sizes": slices.Repeat([]string{"8x8"}, n)})
		if f := metadata.Parse(text); len(f.Sizes) != wire.MaxIngestSizes || (f.SizesErr == nil) != usable {
			t.Errorf("of %d sizes %d are left: %v", n, len(f.Sizes), f.SizesErr)
		}
	}
}

// Every spelling of a count gives that count, whatever the other fields hold.
func TestParseReadsCountRegardlessOfOtherFields(t *testing.T) {
	values := rapid.SampledFrom([]string{`null`, `true`, `false`, `7`, `-1.5`, `"x"`, `[]`, `["8x8"]`, `[1,{}]`, `{"ref_count":9}`})
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64Range(0, ingest.MaxCount).Draw(t, "count")
		spelling := rapid.SampledFrom([]string{`%d`, `%d.0`, `%de0`, `"%d"`, `"%d.00"`}).Draw(t, "spelling")
		var others string
		for _, name := range []string{"sizes", "groups", "history", "back_pressure", "note"} {
			others += fmt.Sprintf("%q:%s,", name, values.Draw(t, name))
		}
		want := metadata.Parse(json.RawMessage("{" + others + `"ref_count":null}`))
		want.RefCount, want.HasRefCount = n, true
		text := "{" + others + `"ref_count":` + fmt.Sprintf(spelling, n) + "}"
		if got := metadata.Parse(json.RawMessage(text)); !reflect.DeepEqual(got, want) {
			t.Fatalf("%s:\n got %+v\nwant %+v", text, got, want)
		}
	})
}

// Whatever the text, the values are usable and an error is short and printable.
func FuzzParse(f *testing.F) {
	for _, c := range sharedCases(f) {
		f.Add([]byte(c.Metadata))
	}
	for _, text := range []string{``, `7`, `{"groups":true`, `{"groups":1,"groups":true}`, `{"groups":true,"groups":null}`, `{"sizes":"` + strings.Repeat("\u009b", 5000) + `"}`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		m := metadata.Parse(text)
		if frames.CheckSizes(m.Sizes...) != nil || m.RefCount < 0 || m.RefCount > ingest.MaxCount || !m.HasRefCount && m.RefCount != 1 ||
			m.History < 1 || m.History > wire.MaxLast || m.Groups != wire.HasGroups(text) {
			t.Fatalf("%q gives %+v", text, m)
		}
		if err := m.Err(); err != nil && (wire.CodeOf(err) != wire.CodeInvalidArgument || len(err.Error()) > 1200 || strings.ContainsAny(err.Error(), "\n\x1b\u009b")) {
			t.Fatalf("%q gives the error %q", text, err)
		}
	})
}
