package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// machine runs a sequence of scenarios (worlds) on one fixture.
type machine struct {
	*fixture
	all  []*worker
	seen [kinds]bool // faults injected so far
}

// check runs one world. It compares Redis with the model after each round, and finally
// releases all frames.
func (m *machine) check(rt *rapid.T) {
	ctx := m.t.Context()
	if err := m.begin(ctx); err != nil {
		rt.Fatalf("begin: %v", err)
	}
	defer func() {
		for _, w := range m.all {
			w.close()
		}
		m.all = nil
	}()
	draw := rapid.SliceOfN(rapid.Uint64(), 80, 240)
	for round := range rapid.Uint64Range(1, 4).Draw(rt, "rounds") {
		plans := make([][]uint64, workers)
		for i := range plans {
			plans[i] = draw.Draw(rt, "plan")
		}
		// rapid prefers small numbers, so it draws only the seed.
		r := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "seed"), m.fixture.checks<<8+round))
		injected := m.next(r)
		if err := m.round(ctx, plans, injected, r); err != nil {
			rt.Fatalf("a round with fault %d: %v", injected, err)
		}
	}
	if err := m.end(ctx); err != nil {
		rt.Fatalf("end: %v", err)
	}
}

// next chooses the next round's fault. Unused faults come first, so that a short run
// covers all of them.
func (m *machine) next(r *rand.Rand) fault {
	injected := faults[r.IntN(len(faults))]
	if late := m.missingFaults(); len(late) > 0 {
		injected = late[r.IntN(len(late))]
	}
	m.seen[injected] = true
	return injected
}

// missingFaults are the faults that have not happened in this run.
func (m *machine) missingFaults() []fault {
	var late []fault
	for f := range kinds {
		if !m.seen[f] {
			late = append(late, f)
		}
	}
	return late
}

// begin starts a fresh world, even if the previous one failed.
func (m *machine) begin(ctx context.Context) error {
	m.fixture.checks++
	if err := errors.Join(m.ready(ctx), m.drain(ctx)); err != nil {
		return err
	}
	rdb, err := m.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	left, err := rdb.Keys(ctx, "*[?]*").Result()
	if err != nil {
		return err
	}
	for part := range slices.Chunk(left, 500) {
		if err := rdb.Unlink(ctx, part...).Err(); err != nil {
			return err
		}
	}
	for i := range workers {
		w, err := newWorker(m.fixture, i)
		m.all = append(m.all, w)
		if err != nil {
			return err
		}
	}
	for _, w := range m.all {
		w.all = m.all
	}
	return m.fence(ctx)
}

// round runs all workers concurrently and injects a fault.
func (m *machine) round(ctx context.Context, plans [][]uint64, injected fault, r *rand.Rand) error {
	start := m.now()
	p := &progress{over: make(chan struct{})}
	for _, plan := range plans {
		p.total.Add(int64(len(plan)))
	}
	errs := make([]error, len(m.all)+1)
	var work, damage sync.WaitGroup
	for i, w := range m.all {
		work.Go(func() { errs[i] = w.run(plans[i], func() { p.done.Add(1) }) })
	}
	damage.Go(func() { errs[len(m.all)] = m.injectFault(ctx, r, injected, p) })
	work.Wait()
	close(p.over)
	damage.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return m.compare(ctx, start)
}

// compare checks Redis against the model after a round.
func (m *machine) compare(ctx context.Context, start killCounts) error {
	settle := func() error { return errors.Join(m.ready(ctx), m.drain(ctx)) }
	if err := errors.Join(settle(), m.together(ctx)); err != nil {
		return err
	}
	eraChanged, lifeChanged := m.now().era != start.era, m.now().life != start.life
	got, err := m.snapshot(ctx)
	if err != nil {
		return err
	}
	if err := newWorld(m.fixture, m.all).checkGuarantees(got, eraChanged); err != nil {
		return fmt.Errorf("after deaths, before anything is repeated: %w", err)
	}
	if err := m.repeat(eraChanged, lifeChanged, settle); err != nil {
		return err
	}
	if err := m.deleteUncertain(ctx, eraChanged); err != nil {
		return err
	}
	if got, err = m.snapshot(ctx); err != nil {
		return err
	}
	w := newWorld(m.fixture, m.all)
	if err := w.resolve(got, eraChanged); err != nil {
		return err
	}
	if err := newWorld(m.fixture, m.all).exact(got, false); err != nil {
		return fmt.Errorf("before the sweep: %w", err)
	}
	if err := sweepTwice(ctx, m.cluster); err != nil {
		return err
	}
	if got, err = m.snapshot(ctx); err != nil {
		return err
	}
	if err := newWorld(m.fixture, m.all).exact(got, true); err != nil {
		return fmt.Errorf("after the sweep: %w", err)
	}
	return m.settled(ctx)
}

// repeat resends requests that may have been lost, as clients do after a failover or an
// agent crash. It resends the frames first and, once they are stored, the changes to their
// counts.
func (m *machine) repeat(eraChanged, lifeChanged bool, settle func() error) error {
	if !eraChanged && !lifeChanged {
		return nil
	}
	again := func(good func(*worker, *record) bool) error {
		for _, w := range m.all {
			for _, rec := range w.log {
				if !good(w, rec) {
					continue
				}
				m.stats.retries.Add(1)
				m.stats.steps.Add(1)
				if err := w.retryTransient(func(ctx context.Context) error { return w.attempt(ctx, rec) }); err != nil {
					return fmt.Errorf("repeated: %w", err)
				}
			}
		}
		return settle()
	}
	err := again(func(w *worker, rec *record) bool {
		switch {
		case rec.made == nil:
			return false
		case rec.made.frames[0].version > 0 && !slices.Contains(w.slots, rec):
			return false // a resent older version would overwrite the newer one
		}
		return eraChanged || rec.made.frames[0].level.Promise == ingest.Received
	})
	if err != nil || !eraChanged {
		return err
	}
	return again(func(_ *worker, rec *record) bool { return rec.count != nil })
}

// deleteUncertain deletes frames for which an old client's decrement has an unknown outcome: the call
// failed, or the master died after replying. Old clients do not retry.
func (m *machine) deleteUncertain(ctx context.Context, eraChanged bool) error {
	rdb, err := m.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	for _, w := range m.all {
		for _, s := range w.spent {
			if s.confirmed && !eraChanged {
				continue
			}
			keys := []string{s.f.key.Count()}
			for _, size := range s.f.sizes {
				keys = append(keys, s.f.key.Data(size))
			}
			if err := rdb.Unlink(ctx, keys...).Err(); err != nil {
				return err
			}
		}
	}
	return nil
}

// settled replicates the verified state to all members, so that later faults cannot undo
// it.
func (m *machine) settled(ctx context.Context) error {
	for _, w := range m.all {
		var batch []wire.Decrement
		got, err := w.unnamedFrames(ctx)
		if err != nil {
			return err
		}
		for _, k := range got {
			batch = append(batch, wire.Decrement{Key: k.Count(), By: 1})
		}
		if len(batch) > 0 {
			if _, err := w.db.DecrBatchKeys(ctx, anon, batch); err != nil {
				return err
			}
		}
		w.anon, w.spent = nil, nil
	}
	if err := m.fence(ctx); err != nil {
		return err
	}
	for _, w := range m.all {
		w.fenced()
	}
	return nil
}

// unnamedFrames returns the stored keys of source anon.
func (w *worker) unnamedFrames(ctx context.Context) ([]wire.FrameKey, error) {
	var keys []wire.FrameKey
	page, err := w.api.ListFrames(ctx, anon, "", "", wire.MaxPage)
	for _, f := range page.Frames {
		if k, ok := wire.ParseFrame(f.Frame); ok {
			keys = append(keys, k)
		}
	}
	return keys, err
}

// maxPast limits the records kept for retries.
const maxPast = 60

func (w *worker) fenced() {
	for _, h := range w.holds {
		h.n, h.extra = h.n+h.extra, 0
		h.f.fence()
	}
	for _, rec := range w.log {
		rec.fenced = true
		if rec.made != nil {
			for _, f := range rec.made.frames {
				f.fence()
			}
		}
	}
	w.past = append(w.past, w.log...)
	w.past = w.past[max(0, len(w.past)-maxPast):]
	w.log = nil
	w.forget()
}

// end releases all references and checks that no keys remain, even without a sweep.
func (m *machine) end(ctx context.Context) error {
	for _, w := range m.all {
		batches := map[wire.SourceID][]wire.Decrement{}
		for f, h := range w.holds {
			batches[f.source] = append(batches[f.source], wire.Decrement{Key: f.key.Count(), By: h.n})
		}
		for _, rec := range w.slots {
			if rec != nil {
				batches[cam1] = append(batches[cam1], wire.Decrement{Key: rec.made.frames[0].key.Count(), By: 1})
			}
		}
		for source, batch := range batches {
			results, err := w.db.DecrBatchKeys(ctx, source, batch)
			if err != nil {
				return err
			}
			for i, r := range results {
				if r.Missing {
					return fmt.Errorf("VIOLATION: %s was missing at the end", batch[i].Key)
				}
			}
		}
	}
	got, err := m.snapshot(ctx)
	if err == nil && len(got) > 0 {
		err = fmt.Errorf("VIOLATION: %d frames are left when all were counted down", len(got))
	}
	return err
}
