package expiry_test

import (
	"errors"
	"strings"
	"testing"
	"testing/quick"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/expiry"
)

// badRules has the remedy that each one's error names.
var badRules = map[string]string{
	"raw/":           "give FOLDER/=AGE",
	"raw=7d":         `as in "raw/"`,
	"raw=never":      `as in "raw/"`,
	"=7d":            "* for the whole bucket",
	"/=7d":           "* for the whole bucket",
	"/raw/=7d":       "such as raw/",
	"raw/../=7d":     "such as raw/",
	"raw/*.jpg=7d":   "is a pattern",
	"raw\n/=7d":      "printable UTF-8",
	"raw/=":          "such as 7d",
	"raw/=7":         "such as 7d",
	"raw/=0":         "never for no rule",
	"raw/=-7d":       "at least 1s",
	"raw/=1us":       "at least 1s",
	"raw/=36501d":    "36500 days",
	"raw/=99999999d": "such as 7d",
}

func TestParseRefusesWithARemedy(t *testing.T) {
	for text, remedy := range badRules {
		if _, err := expiry.Parse(text); !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%q: got %v, want an invalid argument with %q", text, err, remedy)
		}
	}
}

func TestParseReadsWhatARulePrints(t *testing.T) {
	units := []int64{1, 1000, 60_000, 3_600_000, 86_400_000}

	property := func(n uint16, unit uint8) bool {
		want := wire.ExpiryRule{Folder: "day=1/a b/", AgeMS: (1000 + int64(n)/2) * units[int(unit)%len(units)]}
		got, err := expiry.Parse(want.String())
		return err == nil && got == want
	}
	if err := quick.Check(property, nil); err != nil {
		t.Error(err)
	}
}

func FuzzParse(f *testing.F) {
	for text := range badRules {
		f.Add(text)
	}
	for _, text := range []string{"raw/=7d", "*=1h30m", "a=b/=never", "é/=1.5d"} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		rule, err := expiry.Parse(text)
		if err != nil {
			return
		}

		if again, err := expiry.Parse(rule.String()); err != nil || again != rule {
			t.Errorf("got %+v and %v, want %+v", again, err, rule)
		}
		if rule.AgeMS == 0 && !strings.HasSuffix(text, "=never") {
			t.Errorf("%q removes a rule", text)
		}
	})
}
