package expiry

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/raftstore/state"
)

// maxDelay is how late an object may be deleted, unless a tenth of its rule's age is less.
const maxDelay = time.Hour

// Config configures a Sweeper.
type Config struct {
	// View returns this agent's state, which may be stale.
	View func() *state.View
	// CatchUp returns nil once View has all changes that were acknowledged before the call.
	CatchUp  func(context.Context) error
	Catalogs bodies.Catalogs
	// FindDeriver returns what knows the objects of a bucket's jobs. It may be nil.
	FindDeriver func(context.Context, bodies.Catalogs, wire.FrameDBID) (bodies.Deriver, error)
	// Trusts gets the time that a bucket's database has just given, and reports whether objects may be
	// deleted by it.
	Trusts func(id wire.FrameDBID, now time.Time) bool
	Logger *slog.Logger
}

// Sweeper deletes the objects that have reached the age of a rule. It is safe for concurrent use.
type Sweeper struct {
	cfg Config

	mu    sync.Mutex
	walks map[walkID]position // guarded by mu
}

// walkID names the walks of one rule. A changed rule and a new bucket begin anew.
type walkID struct {
	bucket  wire.FrameDBID
	created uint64
	rule    wire.ExpiryRule
}

// position says where and when the walk through a rule's folder goes on.
type position struct {
	from string
	at   time.Time
	// isHeld is true while the walk waits for the clock.
	isHeld bool
}

// NewSweeper returns a Sweeper; it starts nothing.
func NewSweeper(cfg Config) *Sweeper { return &Sweeper{cfg: cfg, walks: map[walkID]position{}} }

// Sweep continues the walks that are due in a bucket, each for a bounded number of objects. Call it
// every few seconds. It costs nothing for an instance without rules.
func (s *Sweeper) Sweep(ctx context.Context, id wire.FrameDBID) error {
	var failures error
	for key, from := range s.dueWalks(id) {
		w := &walk{cfg: &s.cfg, walkID: key, from: from}
		err := w.run(ctx)
		s.remember(w, errors.Is(err, errClockInDoubt))

		if w.deleted > 0 {
			s.cfg.Logger.Info("an expiry rule has deleted objects", "framedb_id", id, "rule", key.rule.String(), "objects", w.deleted)
		}

		switch {
		case errors.Is(err, errClockInDoubt):
			return failures
		case errors.Is(err, wire.ErrUnavailable), errors.Is(err, wire.ErrNoLeader), errors.Is(err, wire.ErrTimeout):
			return errors.Join(failures, err) // each further rule would wait for the same
		case key.isInForce(s.cfg.View()):
			failures = errors.Join(failures, err)
		}
	}
	return failures
}

// dueWalks returns the key at which each of them goes on. It forgets the walks of former rules.
func (s *Sweeper) dueWalks(id wire.FrameDBID) map[walkID]string {
	v := s.cfg.View()
	row, found := v.Persistent(id)
	if !found || len(rulesInForce(row)) == 0 {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	maps.DeleteFunc(s.walks, func(key walkID, _ position) bool { return key.bucket == id && !key.isInForce(v) })

	due := map[walkID]string{}
	for _, rule := range rulesInForce(row) {
		key := walkID{id, row.CreateIndex, rule}
		if p := s.walks[key]; !time.Now().Before(p.at) {
			due[key] = p.from
		}
	}
	return due
}

func (s *Sweeper) remember(w *walk, isHeld bool) {
	next := position{from: w.from, isHeld: isHeld}
	if w.isComplete {
		// The other half of the delay is for the walk itself.
		next = position{at: time.Now().Add(min(w.rule.Age()/10, maxDelay) / 2)}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if isHeld && !s.walks[w.walkID].isHeld {
		s.cfg.Logger.Info("an expiry rule waits until the clock can be trusted", "framedb_id", w.bucket, "rule", w.rule.String())
	}
	s.walks[w.walkID] = next
}

// rulesInForce returns none for a bucket that is being adopted, or removed, perhaps with its data kept.
func rulesInForce(row *wire.PersistentInstance) wire.ExpiryRules {
	if row.Status.Phase == wire.PhaseRemoving || row.Status.Adoption != "" {
		return nil
	}
	return row.ExpiryRules()
}

func (id walkID) isInForce(v *state.View) bool {
	row, found := v.Persistent(id.bucket)
	return found && row.CreateIndex == id.created && slices.Contains(rulesInForce(row), id.rule)
}
