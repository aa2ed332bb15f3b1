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
	tokens, err := OpenTokens(file, "", slog.New(slog.NewTextHandler(&log, nil)))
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
