package startfault

import (
	"errors"
	"io/fs"
	"strings"
	"testing"
)

const (
	started  = "2026-12-31  5:35:29 0 [Note] Starting MariaDB 10.11.19-MariaDB source revision  as process 6533\n"
	aborting = "2026-12-31  5:35:29 0 [ERROR] Plugin 'InnoDB' registration as a STORAGE ENGINE failed.\n2026-12-31  5:35:29 0 [ERROR] Aborting\n"
)

func errorLine(text string) string { return "2026-12-31  5:35:29 0 [ERROR] " + text + "\n" }

func TestFirstErrorIsThatOfTheLastStart(t *testing.T) {
	for log, want := range map[string]string{
		started + errorLine("cause") + aborting:                                        "cause",
		started + errorLine("former") + started + errorLine("cause") + aborting:        "cause",
		started + errorLine("former") + aborting + errorLine("cause") + aborting:       "cause",
		started + errorLine("former") + started + "Segmentation fault\n":               "Segmentation fault",
		started + "261231  5:35:29 [ERROR] mysqld got signal 11 ;\nstack_bottom = 0\n": "mysqld got signal 11 ;",
		"": "",
	} {
		if got := FirstError(log); got != want {
			t.Errorf("%s: got %q, want %q", log, got, want)
		}
	}
}

func FuzzFirstError(f *testing.F) {
	f.Add(started + errorLine("cause") + aborting)
	f.Fuzz(func(t *testing.T, log string) {
		for _, got := range []string{FirstError(log), DenialIn(log)} {
			if !strings.Contains(log, got) || strings.Contains(got, "\n") {
				t.Errorf("got %q, want a part of one line of %q", got, log)
			}
		}
	})
}

func TestCureIsNamedOnlyWhereItLosesNothing(t *testing.T) {
	for firstError, want := range map[string]string{
		"mariadbd: Got error 'Missing valid id at start of file' when trying to use aria control file '/my data/aria_log_control'": "find '/my data' ",
		"InnoDB: Upgrade after a crash is not supported. The redo log was created with MariaDB 10.5.23.":                           "Install MariaDB 10.5 again",
		"InnoDB: Unsupported redo log format. The redo log was created with MariaDB 12.0.1.":                                       "A newer MariaDB",
		"mariadbd: Can't lock aria control file '/my data/aria_log_control' for exclusive use, error: 11":                          "",
		"InnoDB: Header page consists of zero bytes in datafile: ./ibdata1":                                                        "",
	} {
		cure := Cure(firstError, "/my data")
		err := WithCure(fs.ErrClosed, cure)
		if !strings.Contains(cure, want) || HasCure(err) != (want != "") || !errors.Is(err, fs.ErrClosed) {
			t.Errorf("%s: got %v, want a cure with %q", firstError, err, want)
		}
	}
}
