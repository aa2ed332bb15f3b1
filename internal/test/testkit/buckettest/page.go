package buckettest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// DamagePages flips a bit in each copy of a text in a table of a stopped database. folder is that of its
// bucket. SQLite has all tables in one file, so there the text alone decides.
func DamagePages(t testing.TB, folder, table, text string) {
	t.Helper()
	path := filepath.Join(folder, "database", "data", "framedb", table+".ibd")
	if files, _ := filepath.Glob(filepath.Join(folder, "sqlite", "*.db")); len(files) == 1 {
		path = files[0]
	}

	content, err := os.ReadFile(path)
	must(t, err)
	if !bytes.Contains(content, []byte(text)) {
		t.Fatalf("got no %q in %s, want a page to damage", text, path)
	}

	flipped := []byte(text)
	flipped[0] ^= 1
	must(t, os.WriteFile(path, bytes.ReplaceAll(content, []byte(text), flipped), 0o600))
}
