package ingest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestSpoolDrainsIntoTheNewPersistentTarget(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	_, store := startStore(t)
	fx := newFixture(t, nil)
	large := Target{Name: OfFrameDB("large"), Storage: true, Destination: NewStorage(store)}

	other := frameOfLength(2, 10)
	fx.routes.set(source, Settings{}, large)
	fx.take(durable, frame(source, 1), other)

	fx.spoolFor(Target{Name: OfFrameDB("small"), Storage: true}, frame(source, 1), frame(source, 2), frame(source, 3))
	fx.routes.set(source, Settings{}, large)
	fx.idle()

	for _, f := range []ingest.Frame{frame(source, 1), other, frame(source, 3)} {
		if got, err := object(store, f.Key.Data("1x1")); got != string(f.Sizes[0].Data) {
			t.Errorf("%s: got %q and %v, want %q", f.Key, got, err, f.Sizes[0].Data)
		}
	}
	fx.wantDeadLetter(frame(source, 2))
}

func TestSpoolWithoutTargetNamesTheWayOut(t *testing.T) {
	t.Parallel()
	memory := Target{Name: OfTag("rack-1")}
	storage := Target{Name: OfFrameDB("archive"), Storage: true, Destination: NewStorage(nil)}

	for name, c := range map[string]struct {
		old    Target
		routes map[wire.SourceID]Route
		want   string
	}{
		"to storage": {memory, map[wire.SourceID]Route{source: {Targets: []Target{storage}}}, "the node tag rack-1 again"},
		"to memory":  {storage, map[wire.SourceID]Route{source: {Targets: []Target{memory}}}, "make archive or another"},
		"to nothing": {memory, nil, "the node tag rack-1 again"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fx := newFixture(t, nil)
			fx.spoolFor(c.old, frame(source, 1))
			fx.routes.mu.Lock()
			fx.routes.all = c.routes
			fx.routes.mu.Unlock()

			dir := spoolOf(fx.cfg.SpoolDir, partitionKey{source, c.old.Name})
			fx.eventually("the status has the remedies", func() error {
				if got := fmt.Sprint(fx.service.Status().Trouble); !strings.Contains(got, c.want) || !strings.Contains(got, dir) {
					return fmt.Errorf("got %s, want %q and %s", got, c.want, dir)
				}
				return nil
			})
		})
	}
}
