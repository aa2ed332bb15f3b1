package web

import (
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
)

const secret = "a-secret-of-20-bytes"

func openNarrow(t *testing.T, text string) (*Tokens, error) {
	wide, narrow := filepath.Join(t.TempDir(), "wide"), filepath.Join(t.TempDir(), "narrow")
	for file, text := range map[string]string{wide: "ada admin the-secret-of-an-admin", narrow: text} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return OpenTokens(Policy{File: wide, NarrowFile: narrow}, slog.New(slog.DiscardHandler))
}

func TestNarrowFileRefusesMistakes(t *testing.T) {
	for line, want := range map[string]string{
		"a reader":                                      "it has 2 words",
		"a reader " + secret:                            "allows nothing",
		"a reader " + secret + " groups=g":              "allows nothing",
		"a admin " + secret + " sources=*":              "give consumer, reader or writer",
		"a consumer " + secret + " instances=c":         "a consumer needs sources=",
		"a reader " + secret + " source=cam":            "at most once each",
		"a reader " + secret + " sources=a sources=b":   "at most once each",
		"a reader " + secret + " sources=a, b":          "invalid pattern",
		"a reader " + secret + " sources":               "invalid pattern",
		"a reader " + secret + " sources=[":             "invalid pattern",
		"a reader sources=front-gate-* instances=c":     "the token is missing",
		"ada reader " + secret + " sources=*":           "name is already used in line 1 of",
		"a reader the-secret-of-an-admin sources=*":     "token is already used in line 1 of",
		"a reader 0123456789abcdef sources=a " + secret: "at most once each",
	} {
		_, err := openNarrow(t, "# a comment\n"+line)
		if err == nil || !strings.Contains(err.Error(), "narrow: line 2: ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
	if _, err := openNarrow(t, ""); err != nil {
		t.Errorf("the last narrow token cannot be removed: %v", err)
	}
}

func TestScopeFindsTheSourceOfAKey(t *testing.T) {
	s := &Scope{sources: []string{"gate-*"}}
	for key, allowed := range map[objects.Key]bool{
		"gate-1?0?0__7__8x8": true, "ref__gate-1?0?0__7": true, "notes/why?.txt": true, "a b?c?d__e": true,
		"lobby?0?0__7__8x8": false, "ref__lobby?0?0__7": false, "lobby?0?0__7__odd__name": false, "lobby?0?0__7__gate-1?0?0__7__8x8": false,
		"recordings/gate-1/2026-01-31/10/00-07.120.ts": true, "recordings/lobby/2026-01-31/10/00-07.120.ts": false,
	} {
		if err := s.Key(key); (err == nil) != allowed {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// checkCovers requires that a pattern which a token may ask for matches nothing else than
// the token's own pattern does.
func checkCovers(t *testing.T, granted, asked, name string) {
	s, wrong := parseScope(Reader, []string{"sources=" + granted})
	if wrong != "" || badPattern(asked) || strings.ContainsAny(name, "*?[/") {
		return
	}
	if matches, _ := path.Match(asked, name); matches && s.Source(asked) == nil && s.Source(name) != nil {
		t.Fatalf("%q covers %q, which matches %q", granted, asked, name)
	}
}

func TestScopeCoversOnlyNarrowerPatterns(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	word := func(parts ...string) (w string) {
		for range 1 + r.IntN(3) {
			w += parts[r.IntN(len(parts))]
		}
		return w
	}
	parts := []string{"a", "b", "*", "?", "[ab]", "[^a]"}
	for range 50_000 {
		checkCovers(t, word(parts...), word(parts...), word("a", "b", "c"))
	}
}

func FuzzScope(f *testing.F) {
	f.Add("gate-*,lobby", "gate-1?", "gate-12")
	f.Add("a?", "a*", "abc")
	f.Add("[a-c]*", "[a-c]*", "b")
	f.Fuzz(checkCovers)
}

func TestScopeTakesPatternsInQuotes(t *testing.T) {
	for _, word := range []string{`sources="gate-*,lobby"`, `sources='gate-*,lobby'`, `sources="gate-*","lobby"`} {
		s, wrong := parseScope(Reader, []string{word})
		if wrong != "" || s.Source("gate-1") != nil || s.Source("lobby") != nil || s.Source("yard") == nil {
			t.Errorf("%s: got %+v and %q, want the patterns gate-* and lobby", word, s, wrong)
		}
	}
}
