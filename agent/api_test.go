package agent

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
)

func TestStopSucceedsDuringALongRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		l := lifecycle{log: slog.New(slog.DiscardHandler)}
		l.started("REST API", stopAPI(slog.New(slog.NewTextHandler(&logged, nil)), func(ctx context.Context) error {
			<-ctx.Done()
			return ctx.Err()
		}))

		if err := l.stop(); err != nil || !strings.Contains(logged.String(), "requests were still running") {
			t.Errorf("got %v and the log %q, want only a warning", err, &logged)
		}
	})
}
