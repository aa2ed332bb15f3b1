package member

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/framedb/framedb/internal/storage/copies"
	"github.com/framedb/framedb/internal/storage/galera"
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
