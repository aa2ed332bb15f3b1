package agent

import (
	"fmt"
	"testing"
	"time"

	"github.com/framedb/framedb/agent/internal/config"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/agenttest"
)

func TestUnprotectedAPIRaisesNotice(t *testing.T) {
	for listen, want := range map[string]int{"[::]:5000": 1, "192.0.2.1:5000": 1, "127.0.0.1:5000": 0, "[::1]:5000": 0} {
		got := (securityCheck{cfg: &config.Config{Listen: listen}}).securityFindings()
		if len(got) != want || want > 0 && !got[0].Notice {
			t.Errorf("%s: %+v", listen, got)
		}
	}
}

func TestExpiringCertificatesAreReported(t *testing.T) {
	now := time.Now()
	for remaining, want := range map[time.Duration]wire.Grade{renewBefore: "", time.Hour: wire.GradeWarning, -time.Second: wire.GradeWrong} {
		var got wire.Grade
		for _, f := range certificateFindings("n1", now.Add(remaining), now) {
			got = f.Grade
		}
		if got != want {
			t.Errorf("%v left: %q, want %q", remaining, got, want)
		}
	}
}

func TestAgentReportsEffectivePasswordFile(t *testing.T) {
	configured, exported := agenttest.File(t, "one"), agenttest.File(t, "two")
	cfg, err := Load(Command().Flags(), []string{"FRAMEDB_CONFIG=" + agenttest.File(t, "password_file: "+configured), "FRAMEDB_PASSWORD_FILE=" + exported})
	if missing := agenttest.ContainsAll(fmt.Sprint(config.ExtraOf(&cfg).Notes), "uses "+exported, "ignores "+configured); err != nil || missing != nil {
		t.Error(err, missing)
	}
}

func TestS3WithoutTokensRaisesNotice(t *testing.T) {
	for listen, want := range map[string]int{"[::]:5003": 1, "127.0.0.1:5003": 0, "": 0} {
		if got := (securityCheck{cfg: &config.Config{Listen: "127.0.0.1:5000", S3Listen: listen}}).securityFindings(); len(got) != want {
			t.Errorf("%s: %+v", listen, got)
		}
	}
}
