package functions

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/jobwire"
)

func withParts(fingerprint string, parts map[string]string) Function {
	return Function{Function: jobwire.Function{Fingerprint: fingerprint, Parts: parts}, Version: "1"}
}

func TestCompareLeavesOutPartsThatOneLacks(t *testing.T) {
	a := withParts("m:a", map[string]string{"code": "1"})
	b := withParts("m:b", map[string]string{"code": "1", "fields": "2"})

	if names, differ := Compare(b, a); differ {
		t.Errorf("got the differences %q, want none", names)
	}
	if _, differ := Compare(withParts("m:a", nil), b); !differ {
		t.Error("two fingerprints without known parts do not differ")
	}
}

func TestCompareTakesAnExtendedFingerprintForTheSame(t *testing.T) {
	extended := withParts("m:a_1", nil)
	for fingerprint, want := range map[string]bool{"m:a": false, "m:a_2": true, "m:b": true} {
		_, forward := Compare(extended, withParts(fingerprint, nil))
		_, backward := Compare(withParts(fingerprint, nil), extended)
		if forward != want || backward != want {
			t.Errorf("%s: got the differences %v and %v, want %v", fingerprint, forward, backward, want)
		}
	}
}

func TestHistoryForgetsPartsBeforeFunctions(t *testing.T) {
	var h History
	parts := map[string]string{strings.Repeat("n", maxHistoryBytes/3): "1"}
	for i := range 3 {
		h = h.With(withParts(fmt.Sprint("m:", i), parts))
	}
	if len(h) != 3 || h[0].Parts != nil || h[1].Parts == nil {
		t.Fatalf("got %d functions, want 3, of which only the first lacks its parts", len(h))
	}

	for i := range 200 {
		h = h.With(withParts(fmt.Sprintf("m:%064d", i), nil))
	}
	if _, found := h.Find("m:0", "1"); found || h.isTooLarge() {
		t.Errorf("got %d functions, want only the newest", len(h))
	}
}

func TestAuthorsOfSavedLines(t *testing.T) {
	for lines, want := range map[string]string{
		`{"failed":true}`:              "none",
		`{"value":{"function":"m:a"}}`: "m:own",
		`{"function":"m:a,unknown","value":1}` + "\n" + `{"function":"m:b","value":1}`: "m:a,unknown,m:b",
	} {
		if got := AuthorsOfSaved([]byte(lines), "m:own").String(); got != want {
			t.Errorf("%s: got %s, want %s", lines, got, want)
		}
	}
}

func FuzzAuthorsOfSaved(f *testing.F) {
	f.Add(`{"function":"m:a,none,,\u0000","value":1}`)
	f.Fuzz(func(t *testing.T, lines string) {
		authors := AuthorsOfSaved([]byte(lines), "")
		if got := ParseAuthors(authors.String()); len(authors) > maxAuthors || !slices.Equal(got, authors) {
			t.Errorf("got %q from the metadata, want %q", got, authors)
		}
	})
}
