package agent

import (
	"context"
	"slices"

	"github.com/framedb/framedb/agent/internal/launcher"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/personal"
)

// newIdleness returns nil unless this is a personal agent.
func (a *agent) newIdleness() *launcher.Idleness {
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
func (a *agent) exitWhenIdle(context.Context) error {
	if a.idleness == nil {
		return nil
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := a.background("idle timer", func() error {
		if reason := a.idleness.Wait(ctx); reason != "" {
			a.log.Info("the personal agent exits", "reason", reason)
			a.exit()
		}
		return nil
	})

	a.lifecycle.started("idle timer", func(stop context.Context) error {
		cancel()
		return wait(stop, done)
	})
	return nil
}
