package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestStartDeletesOnlyATCLogWithoutItsHeader(t *testing.T) {
	zeros := strings.Repeat("\x00", 24<<10)
	for content, isKept := range map[string]bool{"": false, zeros: false, tcLogHeader + zeros: true} {
		s := server{kind: mariadbServer, dir: t.TempDir()}
		path := filepath.Join(s.dir, dataName, "tc.log")
		if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}

		if err := s.sweep(); err != nil || isThere(path) != isKept {
			t.Errorf("%.5q: got %v, and that it is kept: %v, want %v", content, err, isThere(path), isKept)
		}
	}
}
