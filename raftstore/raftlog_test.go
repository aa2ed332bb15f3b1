package raftstore

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/memnet"
	"github.com/hashicorp/go-hclog"
)

func newTestLogger() *raftLogger { return &raftLogger{log: slog.New(slog.DiscardHandler)} }

func TestRaftLoggerKeepsLevelsAndFields(t *testing.T) {
	var out bytes.Buffer
	l := &raftLogger{log: slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))}
	l.expectWarning()
	l.Warn("expected")
	l.Warn("unexpected", "servers", hclog.Fmt("%d of %d", 2, 3))
	l.Info("election won")
	l.Trace("not wanted")
	l.With("peer", "n2").Named("net").Error("gone", "error", "refused")
	got := out.String()
	for _, want := range []string{
		"level=DEBUG msg=expected", `level=WARN msg=unexpected servers="2 of 3"`,
		`level=DEBUG msg="election won"`, "level=ERROR msg=gone peer=n2 error=refused",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in\n%s", want, got)
		}
	}
	if strings.Contains(got, "not wanted") || l.IsTrace() || !l.IsDebug() || l.GetLevel() != hclog.Debug {
		t.Errorf("levels are wrong:\n%s", got)
	}
}

func TestWaitingAgentLogsRemedy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		cfg := testConfig(t.TempDir())
		cfg.Expect, cfg.Network, cfg.Logger = 3, memnet.New().Host("n1"), slog.New(slog.NewTextHandler(&out, nil))
		s, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		<-time.After(time.Minute)
		closeStore(t, s)
		if got := out.String(); !strings.Contains(got, "join and expect") || strings.Contains(got, "election") {
			t.Errorf("the log is:\n%s", got)
		}
	})
}

func TestRaftLoggerFoldsRepeatsForEachPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		l := &raftLogger{log: slog.New(slog.NewTextHandler(&out, nil))}
		for attempt := range 61 {
			l.Error("failed to heartbeat to", "peer", "n2", "error", attempt)
			l.Error("failed to heartbeat to", "peer", "n3", "error", attempt)
			l.Error("failed to commit logs", "error", "disk full")
			<-time.After(10 * time.Second)
		}

		<-time.After(time.Minute)
		l.Error("failed to heartbeat to", "peer", "n2", "error", "again")

		for text, want := range map[string]int{"peer=n2": 3, "peer=n3": 2, "error=60 repeats=59": 2, "error=again\n": 1, "disk full": 61} {
			if got := strings.Count(out.String(), text); got != want {
				t.Errorf("got %d lines with %q, want %d", got, text, want)
			}
		}
	})
}
