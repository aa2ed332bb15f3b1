package process

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMoveOfADatabaseLeavesTheOriginalUntilItHasArrived(t *testing.T) {
	from, to := t.TempDir(), filepath.Join(t.TempDir(), "member")
	if err := os.MkdirAll(filepath.Join(from, dataName, "rows"), 0o700); err != nil {
		t.Fatal(err)
	}

	if err := moveData(from, to); err == nil || !isThere(filepath.Join(from, dataName, "rows")) {
		t.Fatalf("got %v without the target, want an error, and the original kept", err)
	}

	if err := os.Mkdir(to, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := moveData(from, to); err != nil || !isThere(filepath.Join(to, dataName, "rows")) || isThere(filepath.Join(from, dataName)) {
		t.Errorf("got %v, want the database only in the target", err)
	}
}
