package member

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
)

// The directory has no note of the damage, as if its disk had refused that.
func TestCheckCountsAsPassedOnlyIfItHasReadIntactPages(t *testing.T) {
	for _, c := range []struct {
		result error
		passed uint64
		damage string
	}{
		{nil, 7, ""},
		{errors.New("too many open files"), 0, ""},
		{galera.DamageError{What: "a bad page"}, 0, "a bad page"},
	} {
		checker, dir := pageChecker{log: slog.New(slog.DiscardHandler)}, galera.Dir(t.TempDir())
		checker.note(t.Context(), dir, c.result, 7)

		var got copies.Report
		checker.complete(&got, dir, 7)
		if got.Passed != c.passed || got.Damage != c.damage {
			t.Errorf("after %v: got the check %d and the damage %q, want %d and %q", c.result, got.Passed, got.Damage, c.passed, c.damage)
		}
	}
}

// A check of the bucket finds damage without the checker, and the member may heal before anyone reads its status.
func TestDamageIsLoggedOnceWhicheverCheckHasFoundIt(t *testing.T) {
	fx := newFixture(t)
	dir := fx.host.dir
	fx.must(os.WriteFile(filepath.Join(string(dir), "data", "aria_log.00000001"), nil, 0o600))
	if err := dir.Check(t.Context()); dir.Damage() == "" {
		t.Fatalf("got %v, want damage", err)
	}

	var log strings.Builder
	checker := pageChecker{log: slog.New(slog.NewTextHandler(&log, nil))}
	for range 2 {
		checker.complete(&copies.Report{}, dir, 0)
	}

	if got := strings.Count(log.String(), dir.Damage()); got != 1 {
		t.Errorf("got the log %q, want %q once", log.String(), dir.Damage())
	}
}
