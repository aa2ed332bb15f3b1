package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/personal/idledirs"
	"github.com/framedb/framedb/agent/personal/launcher"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

// newIdleness returns nil unless this is a personal agent.
func newIdleness(a *agent) *launcher.Idleness {
	if !a.cfg.Personal {
		return nil
	}

	return &launcher.Idleness{
		HasWork:    a.hasInputs,
		IsOutdated: func() bool { return launcher.IsOutdated(personal.Home(a.cfg.DataDir)) },
	}
}

// hasInputs reports whether the agent reads or records frames by itself.
func (a *agent) hasInputs() bool {
	view := a.store.View()
	isInput := func(in *wire.Ingestion) bool { return in.Camera != nil || in.Directory != nil || in.Queue != nil }

	return slices.ContainsFunc(view.Ingestions(), isInput) || len(view.RecordedStages()) > 0
}

// exitWhenIdle ends a personal agent that nobody uses.
func exitWhenIdle(_ context.Context, a *agent) error {
	if a.idleness == nil || config.ExtraOf(&a.cfg).Attached {
		return nil
	}

	a.runLoop("idle timer", func(ctx context.Context) {
		if reason := a.idleness.Wait(ctx); reason != "" {
			a.log.Info("the personal agent exits", "reason", reason)
			a.exit()
		}
	})
	return nil
}

// watchIdleDirectories returns nil unless this is a personal agent.
func watchIdleDirectories(a *agent) *idledirs.Tracker {
	if !a.cfg.Personal {
		return nil
	}

	tracker := &idledirs.Tracker{Files: &a.sqliteFiles, Logger: a.log}
	tracker.Instances = func() []*wire.PersistentInstance { return a.store.View().PersistentInstances() }

	a.runLoop("idle directories", tracker.Run)
	return tracker
}

func (a *agent) isIdle(id wire.FrameDBID) bool {
	p, found := a.store.View().Persistent(id)
	return found && a.buckets.IsIdle(p)
}

// damagedLog is an error of raftstore.Open.
type damagedLog interface {
	error
	DamagedDir() string
}

// explainPersonalLog replaces the remedy for a personal agent's damaged Raft log, which no other agent has a copy of.
// It returns any other error as it is.
func explainPersonalLog(a *agent, err error) error {
	damage, isDamaged := errors.AsType[damagedLog](err)
	if !a.cfg.Personal || !isDamaged {
		return err
	}

	dir := damage.DamagedDir()
	commands := []string{shell.Join("mv", dir, dir+".damaged-"+time.Now().UTC().Format("20060102T150405.000Z"))}
	for _, name := range folders.NamesIn(a.cfg.BodiesDir) {
		commands = append(commands, shell.Join("framedb", "bucket", "adopt", string(name), "--addr", personal.Addr))
	}

	return fmt.Errorf("%w. Results and objects are not in that log, but cameras and clusters must be added again. "+
		"Set the log aside, and adopt the buckets before you run a job:\n  %s", damage, strings.Join(commands, "\n  "))
}
