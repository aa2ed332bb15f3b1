package frames

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// Defaults and bounds of SweepConfig.
const (
	DefaultGrace = 2 * time.Minute
	// maxSuspects limits a Sweeper's suspects to about 15 MB. The rest wait for a later round.
	maxSuspects = 100_000
	// deleteBatch bounds the orphans deleted in one step, to about a millisecond of work.
	deleteBatch = 100
)

// SweepConfig configures a [Sweeper].
type SweepConfig struct {
	// Grace is how long a key must stay orphaned before it is deleted. It must exceed the time
	// between a client's separate commands for one frame, such as DECR and UNLINK. The default
	// is 2 minutes.
	Grace time.Duration
	// Pause is the delay between steps of about 300 keys. The default is 2 ms.
	Pause time.Duration
	// DryRun reports the findings without deleting anything.
	DryRun bool
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Leftover is a kind of orphaned key.
type Leftover string

const (
	// LeftData is data whose count is gone.
	LeftData Leftover = "data"
	// LeftCount is a count above zero whose data is gone.
	LeftCount Leftover = "count"
	// LeftSpent is a frame whose count is zero or below, but which its client did not delete.
	LeftSpent Leftover = "spent"
)

// SourceRule holds the sweep settings of a source.
type SourceRule struct {
	// Sizes lists sizes to check in addition to those that the scan finds.
	Sizes []string
	Keep  Retention
}

// Swept is the result of one round.
type Swept struct {
	Keys int64 // keys scanned, including those that are not frames
	// Suspects counts the orphans within the grace period. Found counts the older ones, which
	// were deleted unless they changed meanwhile or DryRun is set.
	Suspects, Found map[Leftover]int64
	Unlinked        int64 // orphaned keys deleted
	// More reports that there were more suspects than one round can track.
	More    bool
	Sources map[wire.SourceID]Kept // sources that have a Retention
}

// Sweeper deletes orphaned frame keys and enforces retention limits. It touches only
// strings with frame keys (see [wire.ParseDataKey]). It deletes an orphan after seeing it
// in two rounds a grace period apart, and checks it again atomically, so several Sweepers
// may work on one cluster. A Sweeper is not safe for concurrent use.
type Sweeper struct {
	c        *Cluster
	cfg      SweepConfig
	suspects map[string]suspect // by key
	kept     map[wire.SourceID]*sourceFrames
}

// suspect is a key that looks orphaned.
type suspect struct {
	kind  Leftover
	frame wire.FrameKey
	value string    // of the count
	since time.Time // when it was first seen in this state
}

// NewSweeper returns a Sweeper for c. Reuse it, because it keeps state between rounds.
func NewSweeper(c *Cluster, cfg SweepConfig) *Sweeper {
	if cfg.Grace <= 0 {
		cfg.Grace = DefaultGrace
	}
	if cfg.Pause <= 0 {
		cfg.Pause = framekeys.ScanPause
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Sweeper{c: c, cfg: cfg, suspects: map[string]suspect{}, kept: map[wire.SourceID]*sourceFrames{}}
}

// Round scans all keys and deletes those that are due, in small steps. It also records the
// sizes it finds (see [Cluster.Learn]), and restores Lua libraries that were replaced. A
// failed round may have done part of its work.
//
// Errors: ErrOutcomeUnknown.
func (s *Sweeper) Round(ctx context.Context, rules map[wire.SourceID]SourceRule) (Swept, error) {
	if !s.cfg.DryRun {
		if err := s.c.client().Repair(ctx, countLibrary, groupstore.Library); err != nil { // a full Redis refuses that, and needs the sweep
			s.c.client().Log().Debug("cannot check the Lua libraries", "err", err)
		}
	}
	r := s.newRound(rules)
	if err := r.scan(ctx); err != nil {
		return r.done, err
	}
	due := r.dueSuspects()
	s.suspects = r.suspects
	seen := map[wire.SourceID][]string{}
	for source, sizes := range r.sizes {
		seen[source] = limitSizes(sizes)
	}
	// A full Redis refuses to record sizes, and needs the deletions below all the more.
	if err := s.c.Learn(ctx, seen); err != nil && wire.CodeOf(err) != wire.CodeOverloaded {
		return r.done, err
	}
	if !s.cfg.DryRun {
		if err := r.deleteOrphans(ctx, due); err != nil {
			return r.done, err
		}
	}
	return r.done, r.retire(ctx)
}

// round holds the state of one scan.
type round struct {
	*Sweeper
	rules    map[wire.SourceID]SourceRule
	suspects map[string]suspect // found in this round, with their times from earlier rounds
	alive    map[string]bool    // suspect counts for which data was found
	tracked  int                // frames in kept
	// sizes holds the sizes of each source found so far.
	sizes map[wire.SourceID]map[string]bool
	done  Swept
}

func (s *Sweeper) newRound(rules map[wire.SourceID]SourceRule) *round {
	r := &round{Sweeper: s, rules: rules}
	r.begin()
	return r
}

// begin resets the round.
func (r *round) begin() {
	r.suspects, r.alive = map[string]suspect{}, map[string]bool{}
	r.sizes = map[wire.SourceID]map[string]bool{}
	r.done = Swept{Suspects: map[Leftover]int64{}, Found: map[Leftover]int64{}, Sources: map[wire.SourceID]Kept{}}
	r.beginKept()
}

func (r *round) learn(source wire.SourceID, size string) { r.sizesOf(source)[size] = true }

// sizesOf returns a source's configured and observed sizes.
func (r *round) sizesOf(source wire.SourceID) map[string]bool {
	sizes := r.sizes[source]
	if sizes == nil {
		sizes = map[string]bool{}
		for _, size := range r.rules[source].Sizes {
			sizes[size] = true
		}
		r.sizes[source] = sizes
	}
	return sizes
}

// limitSizes returns the first maxSizes sizes in sorted order.
func limitSizes(sizes map[string]bool) []string {
	all := slices.Sorted(maps.Keys(sizes))
	return all[:min(len(all), framekeys.MaxSizes)]
}

// suspect records a key that looks orphaned. A known suspect keeps its time unless its
// count has changed.
func (r *round) suspect(key string, kind Leftover, frame wire.FrameKey, value string) {
	if len(r.suspects) >= maxSuspects {
		r.done.More = true
		return
	}
	now := suspect{kind: kind, frame: frame, value: value, since: r.cfg.Now()}
	if before, ok := r.Sweeper.suspects[key]; ok && before.kind == kind && before.value == value {
		now.since = before.since
	}
	r.suspects[key] = now
}

// dueSuspects returns the suspects that the previous round also found and whose grace period is
// over. A count that seemed to lack data is no longer a suspect if this round found data
// of any size for it.
func (r *round) dueSuspects() []string {
	var due []string
	for key, s := range r.suspects {
		if s.kind == LeftCount && r.alive[key] {
			delete(r.suspects, key)
			continue
		}
		if _, before := r.Sweeper.suspects[key]; !before || r.cfg.Now().Sub(s.since) < r.cfg.Grace {
			r.done.Suspects[s.kind]++
			continue
		}
		r.done.Found[s.kind]++
		due = append(due, key)
	}
	slices.Sort(due)
	return due
}

// deleteOrphans deletes the due keys in small steps.
func (r *round) deleteOrphans(ctx context.Context, due []string) error {
	for part := range slices.Chunk(due, deleteBatch) {
		var args []string
		for _, key := range part {
			s := r.suspects[key]
			delete(r.suspects, key)
			if s.kind == LeftData {
				args = append(args, string(s.kind), key, s.frame.Count())
				continue
			}
			data := r.dataKeys(s.frame)
			if s.kind == LeftCount {
				data = r.probeKeys(s.frame)
			}
			args = append(args, string(s.kind), key, s.value, strconv.Itoa(len(data)))
			args = append(args, data...)
		}
		reply, err := r.c.run(ctx, fnDeleteOrphans, true, nil, args)
		if err != nil {
			return err
		}
		r.done.Unlinked += replyInts(reply, 2)[1]
		if !retry.Sleep(ctx, r.cfg.Pause) {
			return ctx.Err()
		}
	}
	return nil
}

// dataKeys returns the possible data keys of a frame.
func (r *round) dataKeys(frame wire.FrameKey) []string {
	var keys []string
	for _, size := range limitSizes(r.sizesOf(frame.Source())) {
		keys = append(keys, frame.Data(size))
	}
	return keys
}
