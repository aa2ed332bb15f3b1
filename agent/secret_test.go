package agent

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"testing"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func newAgentWithoutSecret(t *testing.T) *agent {
	path := t.TempDir()
	dir, err := datadir.Open(path)
	agenttest.Must(t, err)
	t.Cleanup(func() { dir.Close(false) })

	return &agent{cfg: config.Config{DataDir: path, SecretFile: dir.Join(datadir.SecretFile)}, dir: dir, log: slog.New(slog.DiscardHandler)}
}

func TestSecretIsGeneratedOnlyWhereNoOtherCanExist(t *testing.T) {
	for name, change := range map[string]func(*agent){
		"it joins others":       func(a *agent) { a.cfg.Join = []string{"other"} },
		"it expects others":     func(a *agent) { a.cfg.Expect = 3 },
		"the user names a file": func(a *agent) { a.cfg.SecretFile += ".mounted" },
		"its log is unreadable": func(a *agent) { agenttest.WriteLine(t, a.dir.Join(datadir.RaftDir), "no directory") },
	} {
		a := newAgentWithoutSecret(t)
		change(a)

		err := openSecret(t.Context(), a)
		if _, statErr := os.Stat(a.cfg.SecretFile); err == nil || !errors.Is(statErr, os.ErrNotExist) {
			t.Errorf("%s: got %v, and %v for the file; want an error and no file", name, err, statErr)
		}
	}
}

func TestSecretIsWrittenOnlyOnce(t *testing.T) {
	unchanged := func(_ context.Context, proposed string) (string, error) { return proposed, nil }

	for name, open := range map[string]func(*agent) error{
		"standalone":    func(a *agent) error { return openSecret(t.Context(), a) },
		"on Kubernetes": func(a *agent) error { return shareSecret(t.Context(), a, unchanged) },
	} {
		a := newAgentWithoutSecret(t)
		agenttest.Must(t, open(a))
		agenttest.Must(t, os.Link(a.cfg.SecretFile, a.cfg.SecretFile+".first")) // so that no new file gets its inode
		first, err := os.Stat(a.cfg.SecretFile)
		agenttest.Must(t, err)

		agenttest.Must(t, open(a))
		if second, err := os.Stat(a.cfg.SecretFile); err != nil || !os.SameFile(first, second) {
			t.Errorf("%s: got another file and %v, want the first one", name, err)
		}
	}
}

func TestMissingSecretNamesItsSetting(t *testing.T) {
	a := newAgentWithoutSecret(t)
	a.cfg.Expect = 3
	if err := openSecret(t.Context(), a); !errors.Is(err, wire.ErrNotFound) || wire.AsError(err).Field != "secret_file" {
		t.Errorf("got %v, want not_found for secret_file", err)
	}
}
