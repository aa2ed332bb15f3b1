package persistent

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// A rebuild drops the small objects, and cannot mend a disk.
func TestPlanOffersNoRebuildForAFaultOfTheDisk(t *testing.T) {
	t.Parallel()
	for failure, want := range map[error]bool{
		errors.New("its server has exited"):                        true,
		wire.Errorf(wire.CodeDiskFull, "no space is left"):         false,
		&fs.PathError{Op: "open", Path: "a", Err: syscall.ENOSPC}:  false,
		&fs.PathError{Op: "unlink", Path: "a", Err: syscall.EROFS}: false,
		&fs.PathError{Op: "open", Path: "a", Err: syscall.EACCES}:  false,
	} {
		in := healthy()
		in.Folder.Rebuild, in.Seen.Running = "framedb bucket adopt disk --rebuild", false

		var attempt Plan
		attempt.recordFailure(in, Apply{}, failure)
		in.Past.failed(failure)
		if got, later := attempt.Report.Reason, MakePlan(in).Report.Reason; got != later {
			t.Errorf("got %q right after the attempt, want %q as in the next round", got, later)
		}

		if later := MakePlan(in).advisesRepair; attempt.advisesRepair != want || later != want {
			t.Errorf("%v: got the advice %v, and %v in the next round, want %v", failure, attempt.advisesRepair, later, want)
		}
		if got := MakePlan(in).Report.Reason; strings.Contains(got, "--rebuild") != want {
			t.Errorf("%v: got %q, want it to offer a rebuild: %v", failure, got, want)
		}
	}
}
