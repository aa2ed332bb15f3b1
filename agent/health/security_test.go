package health

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/config"
)

func TestTokensFileThatWasReplacedBehindItsMountIsReported(t *testing.T) {
	file, err := os.CreateTemp(t.TempDir(), "tokens")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()

	// Like a mount, this path leads to the file whatever becomes of its name.
	a := SecurityCheck{Config: &config.Config{APITokensFile: fmt.Sprint("/proc/self/fd/", file.Fd())}}
	if got := a.Findings(); len(got) > 0 {
		t.Errorf("got %+v, want no finding", got)
	}

	if err := os.Remove(file.Name()); err != nil {
		t.Fatal(err)
	}
	if got := a.Findings(); len(got) != 1 || !strings.Contains(got[0].What, "still valid") {
		t.Errorf("got %+v, want a finding about the former tokens", got)
	}
}

func TestFindingsFollowAPasswordChange(t *testing.T) {
	for _, tc := range []struct {
		running, current, former, want string
		notice                         bool
	}{
		{"old", "old", "old", "", false},
		{"old", "new", "old", "still uses the former", true},
		{"new", "new", "old", "still accepts the former", true},
		{"new", "new", "", "", false},
		{"old", "new", "", "removed from its files", false}, // the restart was skipped
	} {
		a := SecurityCheck{Password: tc.running, Config: &config.Config{PasswordFile: writeFile(t, tc.current), FormerPasswordFile: "/nonexistent"}}
		if tc.former != "" {
			a.Config.FormerPasswordFile = writeFile(t, tc.former)
		}
		got := a.passwordFindings()
		if tc.want == "" && len(got) == 0 {
			continue
		}
		if tc.want == "" || len(got) != 1 || !strings.Contains(got[0].What, tc.want) || got[0].Notice != tc.notice {
			t.Errorf("%+v: got %+v", tc, got)
		}
	}
}

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := t.TempDir() + "/file"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
