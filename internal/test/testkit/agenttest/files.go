package agenttest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/lib/certs"
)

// Must fails the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ContainsAll returns nil if the text has all words.
func ContainsAll(text string, words ...string) error {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return fmt.Errorf("%q is missing in:\n%s", word, text)
		}
	}
	return nil
}

// File returns the path of a new file with this text and a final newline. Only its owner may read it.
func File(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	WriteLine(t, path, text)
	return path
}

// WriteLine replaces the content of a file by this text and a final newline.
func WriteLine(t testing.TB, path, text string) {
	t.Helper()
	Must(t, os.WriteFile(path, []byte(text+"\n"), 0o600))
}

// TLSEnv returns the settings of an agent with these certificates.
func TLSEnv(files certs.Files) []string {
	return []string{"FRAMEDB_TLS_CERT_FILE=" + files.Cert, "FRAMEDB_TLS_KEY_FILE=" + files.Key, "FRAMEDB_TLS_CA_FILE=" + files.CA}
}

// RepoPath returns the absolute path of a file in the repository, wherever the test's package lies.
func RepoPath(t testing.TB, name string) string {
	t.Helper()
	dir, err := os.Getwd()
	Must(t, err)

	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return filepath.Join(dir, name)
		}
	}
	t.Fatal("the test does not run in the repository")
	return ""
}
