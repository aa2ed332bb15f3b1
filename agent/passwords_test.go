package agent

import (
	"fmt"
	"slices"
	"testing"

	"github.com/framedb/framedb/agent/cli/local"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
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
		_, err := config.Load(local.Agent(Run, version).Flags(), append(env, "FRAMEDB_DATA_DIR=/nonexistent"))
		if missing := agenttest.ContainsAll(fmt.Sprint(err), want); missing != nil {
			t.Error(missing)
		}
	}
}

func TestPasswordFilesMayHaveAByteOrderMark(t *testing.T) {
	c := config.Config{
		PasswordFile: agenttest.File(t, "\ufeffnew\r\n"), FormerPasswordFile: agenttest.File(t, "\ufeffold\r\n"),
		AppPasswordFile: agenttest.File(t, "\ufeffframedb-app first\r\n"),
	}
	if p, err := config.ReadPasswords(&c); err != nil || !slices.Equal(append(p.Admin, p.App...), []string{"new", "old", "first"}) {
		t.Errorf("got %q, %v", p, err)
	}
}

func TestAgentReportsEffectivePasswordFile(t *testing.T) {
	configured, exported := agenttest.File(t, "one"), agenttest.File(t, "two")
	cfg, err := config.Load(local.Agent(Run, version).Flags(), []string{"FRAMEDB_CONFIG=" + agenttest.File(t, "password_file: "+configured), "FRAMEDB_PASSWORD_FILE=" + exported})
	if missing := agenttest.ContainsAll(fmt.Sprint(config.ExtraOf(&cfg).Notes), "uses "+exported, "ignores "+configured); err != nil || missing != nil {
		t.Error(err, missing)
	}
}
