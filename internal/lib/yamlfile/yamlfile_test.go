package yamlfile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

type sample struct {
	Name     string            `json:"name,omitempty"`
	Count    int               `json:"count,omitempty"`
	Bytes    int64             `json:"bytes,omitempty"`
	Keep     int64             `json:"keep_ms,omitempty"`
	Rate     float64           `json:"rate,omitempty"`
	Volume   string            `json:"storage_size,omitempty"`
	On       *bool             `json:"enabled,omitempty"`
	Settings map[string]string `json:"settings,omitempty"`
	Metadata json.RawMessage   `json:"metadata,omitempty"`
	List     []sample          `json:"list,omitempty"`
}

func TestDecodeReadsValuesAsTyped(t *testing.T) {
	for text, want := range map[string]string{
		"name: 010":                                             `{"name":"010"}`,
		"name: ’t Hoekje":                                       `{"name":"’t Hoekje"}`,
		"name: ‘s-Hertogenbosch":                                `{"name":"‘s-Hertogenbosch"}`,
		"name: ’90s Joe’s bar":                                  `{"name":"’90s Joe’s bar"}`,
		"metadata: {title: «Склад» 1}":                          `{"metadata":{"title":"«Склад» 1"}}`,
		"keep_ms: 7d\nbytes: 2G":                                `{"bytes":2000000000,"keep_ms":604800000}`,
		"name: no":                                              `{"name":"no"}`,
		"name: 1.10":                                            `{"name":"1.10"}`,
		"name: 2026-01-02":                                      `{"name":"2026-01-02"}`,
		"name:\nlist:":                                          `{}`,
		"count: 010\nenabled: no":                               `{"count":10,"enabled":false}`,
		"count: 1e3\nbytes: 1GiB":                               `{"count":1000,"bytes":1073741824}`,
		"rate: 0.5\ncount: 3.0\nbytes: 1.500GB":                 `{"count":3,"bytes":1500000000,"rate":0.5}`,
		"metadata: {a: , b: '“c”', d: 1:2}":                     `{"metadata":{"a":null,"b":"“c”","d":"1:2"}}`,
		"storage_size: 100GiB":                                  `{"storage_size":"100Gi"}`,
		"settings: {hz: 20, a: no}":                             `{"settings":{"a":"no","hz":"20"}}`,
		"\ufeff---\r\nname: a\r\ncount: 2\r\n---":               `{"name":"a","count":2}`,
		"\xff\xfen\x00a\x00m\x00e\x00:\x00 \x00a\x00":           `{"name":"a"}`,
		"{\n\t\"name\": \"a\\/\\ud83c\\udfa8\"\n}":              `{"name":"a/🎨"}`,
		"list: [&a {name: a, count: 1}, {<<: *a, name: b}, *a]": `{"list":[{"name":"a","count":1},{"name":"b","count":1},{"name":"a","count":1}]}`,
		`metadata: {1: [010, no, 0x10, "2", 2, 12345678901234567890, true]}`: `{"metadata":{"1":["010","no","0x10","2",2,12345678901234567890,true]}}`,
	} {
		var s sample
		_, err := Decode([]byte(text), &s)
		if got, _ := json.Marshal(s); err != nil || string(got) != want {
			t.Errorf("%q is %s, %v", text, got, err)
		}
	}
}

func TestDecodeNamesTheLineOfAnError(t *testing.T) {
	bomb := "metadata:\n  a0: &a0 [x, x]\n"
	for i := range 40 {
		bomb += fmt.Sprintf("  a%d: &a%[1]d [*a%d, *a%[2]d]\n", i+1, i)
	}
	for text, want := range map[string]string{
		"# nothing":                        "no settings",
		"- a":                              "line 1: give keys with values",
		"list:\r\n- name: a\r\n  nmae: b":  `line 3: list: unknown field "nmae": give some of name, count`,
		"{\n\"name\": \"\\/\",\n\"x\": 1}": `line 3: unknown field "x"`,
		"name: a\nname: b":                 `line 2: "name" is already set`,
		"name: a\nName: b":                 `line 2: name is already set`,
		"\ncount: 1GiB":                    "line 2: count: \"1GiB\" is not allowed",
		"\nsettings: {hz:50}":              `line 2: settings: "hz:50" has no value`,
		"settings: {hz: 1,000}":            `"000" has no value`,
		"metadata: {a: {groups=true}}":     "has no value",
		"metadata: {“groups”: true}":       "curly quote",
		"metadata: {sizes: [‘8x8’]}":       "curly quote",
		"name: ’a hall’":                   "curly quote",
		"list: [{name: ‘hall, count: 1’}]": "curly quote",
		"name: ‘it’s’":                     "curly quote",
		"keep_ms: 1us":                     "whole milliseconds",
		"name: „a“":                        "curly quote",
		"count: 3.000":                     "ambiguous",
		"bytes: 1.500":                     "ambiguous",
		"bytes: 1.000MiB":                  "ambiguous",
		"rate: 0,5":                        "give a number",
		"rate: NaN":                        "give a number",
		"count: 1.5":                       "whole number",
		"count: 99999999999999999999":      "whole number",
		"bytes: 1gb":                       "is not a size",
		"enabled: maybe":                   "give true or false",
		"list: a":                          "give a list",
		"name: [a]":                        "give a single value",
		"name: !secret a":                  "is not supported",
		"name: a\n---\nname: b":            "line 2: a second document",
		"name: a\n\tcount: 1":              "line 2",
		"metadata: &a [*a]":                "contains itself",
		"&a {<<: *a}":                      "contains itself",
		bomb:                               "aliases expand the file too much",
	} {
		if _, err := Decode([]byte(text), new(sample)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %q", text, err, want)
		}
	}
}

func TestEncodeRoundTrips(t *testing.T) {
	word := rapid.OneOf(rapid.String(), rapid.StringMatching(`[-+0-9.eExo_:]{1,6}`),
		rapid.SampledFrom([]string{"no", "null", "~", "True", "<<", "1e999", "0x10", "1x1", "a: b", " ", "\n", "\ufeff", strings.Repeat("long ", 300)}))
	leaf := rapid.OneOf(word.AsAny(), rapid.Int64().AsAny(), rapid.Float64Range(-1e300, 1e300).AsAny(), rapid.Bool().AsAny(), rapid.Just[any](nil))
	rapid.Check(t, func(t *rapid.T) {
		s := sample{Name: word.Draw(t, "name"), Count: rapid.Int().Draw(t, "count"), On: rapid.Ptr(rapid.Bool(), true).Draw(t, "enabled"),
			Bytes: rapid.Int64Range(0, 1<<20).Draw(t, "bytes") << rapid.IntRange(0, 40).Draw(t, "shift"), Settings: rapid.MapOfN(word, word, 1, 3).Draw(t, "settings")}
		s.Rate = rapid.Float64Range(0.001, 1000).Draw(t, "rate")
		s.Metadata, _ = json.Marshal(rapid.MapOf(word, rapid.OneOf(leaf, rapid.SliceOf(leaf).AsAny())).Draw(t, "metadata"))
		s.List = []sample{s}
		asYAML, err := Encode(s)
		if err != nil {
			t.Fatal(err)
		}
		asJSON, _ := json.MarshalIndent(s, "", "\t")
		for _, text := range [][]byte{asYAML, bytes.ReplaceAll(asYAML, []byte("\n"), []byte("\r\n")), asJSON} {
			var got sample
			if _, err := Decode(text, &got); err != nil || !reflect.DeepEqual(got, s) {
				t.Fatalf("%s\nis read as %+v, %v", text, got, err)
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("name: 010\nbytes: 1GiB\nlist: [&a {enabled: no}, {<<: *a}]\nmetadata: {a: [1, !!str 2, ~]}"))
	f.Add([]byte(`{"name": "\ud83c\udfa8", "settings": {"hz": 20}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var first, second sample
		if _, err := Decode(text, &first); err != nil {
			return
		}
		written, err := Encode(first)
		if err == nil {
			_, err = Decode(written, &second)
		}
		if err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%+v is written as %q and read as %+v, %v", first, written, second, err)
		}
	})
}

func TestDecodeNamesAnOddSpace(t *testing.T) {
	for text, want := range map[string]string{
		"name:\u00a0a\ncount: 1":                      "line 1 has a no-break space (U+00A0)",
		"list:\n- name: a\n\u00a0\u00a0count: 1":      "line 3 has a no-break space",
		"list:\n-\u00a0name: a\n  count: 1":           "line 2 has a no-break space",
		"list: [{name: 'a',\u202fcount: 1}]":          "line 1 has a narrow no-break space",
		"# a:\u00a0b\nname: 'a:\u00a0b'\ncount: x":    "line 3: count",
		"name: 10\u00a0km\ncount: x":                  "line 2: count",
		"name: a\nlist:\n\u3000- name: b\n  count: 1": "line 3 has a typographic space (U+3000)",
	} {
		if _, err := Decode([]byte(text), new(sample)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestDecodeRefusesSmallSizesWithoutAUnit(t *testing.T) {
	for text, wantRefusal := range map[string]bool{
		"storage_size: 500":                true,
		"storage_size: " + WithUnit("500"): false,
		"storage_size: 65536":              false,
		"bytes: 500\nstorage_size: 0":      false,
		"metadata: {size: 5}":              false,
	} {
		if _, err := Decode([]byte(text), new(sample)); (err != nil) != wantRefusal {
			t.Errorf("%q: got %v, want a refusal: %v", text, err, wantRefusal)
		}
	}
}
