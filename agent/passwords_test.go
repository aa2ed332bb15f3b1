package agent

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestInvalidPasswordFilesAreRefused(t *testing.T) {
	admin := "FRAMEDB_PASSWORD_FILE=" + agenttest.File(t, "admin")
	for want, env := range map[string][]string{
		"app_password_file: open":      {"FRAMEDB_APP_PASSWORD_FILE=/nonexistent"},
		"app_password_file: each line": {"FRAMEDB_APP_PASSWORD_FILE=" + agenttest.File(t, "bare")},
		"administrative password":      {"FRAMEDB_APP_PASSWORD_FILE=" + agenttest.File(t, "framedb-app admin"), admin},
		"former_password_file":         {"FRAMEDB_FORMER_PASSWORD_FILE=" + agenttest.File(t, "two words")},
		"of the Secret":                {"FRAMEDB_FORMER_PASSWORD_FILE=/nonexistent", "FRAMEDB_DRIVER=kubernetes"},
	} {
		_, err := Load(Command().Flags(), append(env, "FRAMEDB_DATA_DIR=/nonexistent"))
		if missing := agenttest.ContainsAll(fmt.Sprint(err), want); missing != nil {
			t.Error(missing)
		}
	}
}

func TestPasswordFilesMayHaveAByteOrderMark(t *testing.T) {
	c := Config{
		PasswordFile: agenttest.File(t, "\ufeffnew\r\n"), FormerPasswordFile: agenttest.File(t, "\ufeffold\r\n"),
		AppPasswordFile: agenttest.File(t, "\ufeffframedb-app first\r\n"),
	}
	if p, err := config.ReadPasswords(&c); err != nil || !slices.Equal(append(p.Admin, p.App...), []string{"new", "old", "first"}) {
		t.Errorf("got %q, %v", p, err)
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
		a := securityCheck{password: tc.running, cfg: &config.Config{PasswordFile: agenttest.File(t, tc.current), FormerPasswordFile: "/nonexistent"}}
		if tc.former != "" {
			a.cfg.FormerPasswordFile = agenttest.File(t, tc.former)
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
