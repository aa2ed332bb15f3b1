package startfault

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDenialIsToldFromOtherErrors(t *testing.T) {
	for text, want := range map[string]bool{
		"Could not open required defaults file: /data/mariadbd.conf":                             true,
		`mariadbd: Can't change dir to '/data/' (Errcode: 13 "Permission denied")`:               true,
		"InnoDB: Operating system error number 13 in a file operation.":                          true,
		"Can't start server : Bind on unix socket: Permission denied":                            true,
		"mariadbd: Can't lock aria control file 'aria_log_control' for exclusive use, error: 13": true,
		"mariadbd: Can't lock aria control file 'aria_log_control' for exclusive use, error: 11": false,
		"mariadbd: Got error: 134 from storage engine":                                           false,
		"InnoDB: Header page consists of zero bytes in datafile: ./ibdata1":                      false,
	} {
		if got := DenialIn(started+errorLine(text)+aborting) == text; got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}

func TestDenialInAWarningIsNoCause(t *testing.T) {
	const warning = `2026-12-31  5:35:29 0 [Warning] Can't create test file 'vm.lower-test' (Errcode: 13 "Permission denied")` + "\n"
	if got := DenialIn(warning + errorLine("unknown variable 'x=1'")); got != "" {
		t.Errorf("got %q, want no denial", got)
	}
}

func TestDeniedNamesRulesForTheRealPaths(t *testing.T) {
	dir := t.TempDir()
	target, link := filepath.Join(dir, `my "disk" [1]`), filepath.Join(dir, "bodies")
	if err := errors.Join(os.Mkdir(target, 0o700), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}

	err := Denied("Permission denied", target, link, "/nonexistent/sockets/")
	for _, rule := range []string{`/my \"disk\" \[1\]/**" rwk,`, `"/nonexistent/sockets/**" rwk,`} {
		if !errors.Is(err, ErrConfined) || !HasCure(err) || !strings.Contains(err.Error(), rule) {
			t.Errorf("got %v, want a cure with the rule %s", err, rule)
		}
	}
}
