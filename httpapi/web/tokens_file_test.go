package web

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTokenInQuotesStaysValidWithAWarning(t *testing.T) {
	const token = `"0123456789abcdef"`
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte("ada admin "+token), 0o600); err != nil {
		t.Fatal(err)
	}

	var log strings.Builder
	tokens, err := OpenTokens(Policy{File: file}, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}

	if got, _, _ := tokens.Secret("ada"); got != token {
		t.Errorf("got the token %s, want %s", got, token)
	}
	if got := log.String(); !strings.Contains(got, "in quotes") || !strings.Contains(got, "token=ada") || strings.Contains(got, "abcdef") {
		t.Errorf("got the log %q, want a warning with the token's name alone", got)
	}
}

func TestPatternThatMatchesNoNameGetsAWarning(t *testing.T) {
	for words, want := range map[string]string{
		`sources=gate-*,lobby,*.boxes,?,[0-9]*,cam[^a-z],a[_.:]b,A:b@c`: "",
		`instances=corpus,*,*-a,a-*,c[A-Z0-9] groups=Detector,*@*`:      "",

		`sources=“gate-*”`:             `list="sources=" position=1`,
		`sources=lobby,''`:             `list="sources=" position=2`,
		`sources=gate;lobby`:           `list="sources=" position=1`,
		`sources=gate-{1}`:             `list="sources=" position=1`,
		`sources=-*`:                   `list="sources=" position=1`,
		`sources=gate__*`:              `list="sources=" position=1`,
		`sources=gate[!#]`:             `list="sources=" position=1`,
		`instances=Corpus`:             `list="instances=" position=1`,
		`instances=alpha-redis-node-0`: `list="instances=" position=1`,
		`sources=* groups=<detector>`:  `list="groups=" position=1`,
	} {
		tokens, err := openNarrow(t, "")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(tokens.policy.NarrowFile, []byte("bob reader "+secret+" "+words), 0o600); err != nil {
			t.Fatal(err)
		}

		var atStart, atReload strings.Builder
		if _, err := OpenTokens(tokens.policy, slog.New(slog.NewTextHandler(&atStart, nil))); err != nil {
			t.Fatalf("%s: %v", words, err)
		}
		tokens.log = slog.New(slog.NewTextHandler(&atReload, nil))
		tokens.Reload()

		for _, got := range []string{atStart.String(), atReload.String()} {
			if want == "" && strings.Contains(got, "WARN") {
				t.Errorf("%s: got the log %q, want no warning", words, got)
			}
			if want != "" && (!strings.Contains(got, "token=bob "+want) || strings.Contains(got, "gate")) {
				t.Errorf("%s: got the log %q, want a warning with %s and without the pattern", words, got, want)
			}
		}
	}
}
