package soak

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// storedValues holds the values that Redis stores for one frame.
type storedValues struct {
	count string // "" when there is none
	data  map[string][]byte
}

// snapshot reads all frames from Redis.
func (fx *fixture) snapshot(ctx context.Context) (map[wire.FrameKey]*storedValues, error) {
	rdb, err := fx.cluster.Redis(ctx)
	if err != nil {
		return nil, err
	}
	all := map[wire.FrameKey]*storedValues{}
	of := func(k wire.FrameKey) *storedValues {
		if all[k] == nil {
			all[k] = &storedValues{data: map[string][]byte{}}
		}
		return all[k]
	}
	keys, err := rdb.Keys(ctx, "*[?]*").Result()
	if err != nil {
		return nil, err
	}
	for part := range slices.Chunk(keys, 200) {
		values, err := rdb.MGet(ctx, part...).Result()
		if err != nil {
			return nil, err
		}
		for i, key := range part {
			text, exists := values[i].(string)
			if k, ok := wire.ParseCountKey(key); ok && exists {
				of(k).count = text
			} else if k, size, ok := wire.ParseDataKey(key); ok && exists {
				of(k).data[size] = []byte(text)
			}
		}
	}
	return all, nil
}

// whole returns an error if a stored frame is incomplete or corrupt.
func (f *frame) whole(got *storedValues) error {
	if got.count == "" || len(got.data) != len(f.sizes) {
		return fmt.Errorf("VIOLATION: %s is there in half: count %q, %d of %d sizes", f, got.count, len(got.data), len(f.sizes))
	}
	for _, s := range f.sizes {
		if !bytes.Equal(got.data[s], f.data(s)) {
			return fmt.Errorf("VIOLATION: %s has wrong bytes in size %s: %.80q", f, s, got.data[s])
		}
	}
	return nil
}

// world is the combined model of all workers after a round.
type world struct {
	*fixture
	workers   []*worker
	counts    map[*frame]int64 // sum of each frame's shares
	byKey     map[wire.FrameKey]*frame
	uncertain map[wire.FrameKey]bool // the call's outcome is unknown
	spent     map[wire.FrameKey]bool
	slots     map[wire.FrameKey]*frame
}

func newWorld(fx *fixture, workers []*worker) *world {
	w := &world{fixture: fx, workers: workers, counts: map[*frame]int64{}, byKey: map[wire.FrameKey]*frame{},
		uncertain: map[wire.FrameKey]bool{}, spent: map[wire.FrameKey]bool{}, slots: map[wire.FrameKey]*frame{}}
	for _, one := range workers {
		for _, s := range one.inbox.take() {
			one.hold(s.f).n += s.n
		}
		for f, h := range one.holds {
			w.counts[f] += h.n + h.extra
		}
		for _, m := range one.uncertainCalls {
			for _, f := range m.made {
				w.byKey[f.key], w.uncertain[f.key] = f, true
			}
			for _, h := range m.holds {
				w.byKey[h.f.key], w.uncertain[h.f.key] = h.f, true
			}
		}
		for _, s := range one.spent {
			w.byKey[s.f.key], w.spent[s.f.key] = s.f, true
		}
		for _, rec := range one.slots {
			if rec != nil {
				f := rec.made.frames[0]
				w.slots[f.key] = f
			}
		}
	}
	for f := range w.counts {
		w.byKey[f.key] = f
	}
	return w
}

// checkGuarantees runs after the faults and before any retry. It checks that all guaranteed
// frames survived, and that no frame is partial or corrupt.
func (w *world) checkGuarantees(got map[wire.FrameKey]*storedValues, eraChanged bool) error {
	now := w.now()
	var wrong []error
	for f, n := range w.counts {
		stored := got[f.key]
		switch {
		case n <= 0 || w.uncertain[f.key]:
		case stored == nil && f.mustExist(now):
			wrong = append(wrong, fmt.Errorf("VIOLATION: %s with %d uses is gone", f, n))
		case stored == nil:
			w.stats.lost.Add(1)
		default:
			if err := f.whole(stored); err != nil {
				wrong = append(wrong, err)
			} else if !eraChanged && stored.count != fmt.Sprint(n) {
				wrong = append(wrong, fmt.Errorf("VIOLATION: %s has the count %s, want %d", f, stored.count, n))
			}
		}
	}
	for k, f := range w.slots {
		stored := got[k]
		if stored == nil && f.mustExist(now) {
			wrong = append(wrong, fmt.Errorf("VIOLATION: %s is gone", f))
		} else if stored != nil && (f.mustExist(now) || !f.anyVersion(stored)) {
			wrong = append(wrong, f.whole(stored))
		}
	}
	return errors.Join(append(wrong, w.unnamed(got, now, false))...)
}

// anyVersion reports whether got is a complete copy of any version that was written.
func (f *frame) anyVersion(got *storedValues) bool {
	for v := range f.version {
		old := &frame{key: f.key, source: f.source, sizes: f.sizes, version: v}
		if old.whole(got) == nil {
			return true
		}
	}
	return f.whole(got) == nil
}

// unnamed checks that frames sent without keys are not duplicated. If all is true, none
// may be missing.
func (w *world) unnamed(got map[wire.FrameKey]*storedValues, now killCounts, all bool) error {
	times := map[string]int{}
	for k, stored := range got {
		if k.Source() != anon {
			continue
		}
		if stored.count != "1" || len(stored.data) != 1 {
			return fmt.Errorf("VIOLATION: %s is there in half: count %q, %d sizes", k, stored.count, len(stored.data))
		}
		times[string(stored.data[allSizes[0]])]++
	}
	var wrong []error
	for _, one := range w.workers {
		for _, f := range one.anon {
			text := string(f.data(allSizes[0]))
			n := times[text]
			if n > 1 || n == 0 && (all || f.mustExist(now)) {
				wrong = append(wrong, fmt.Errorf("VIOLATION: %s is there %d times", f, n))
			} else if n == 0 {
				w.stats.lost.Add(1)
			}
			delete(times, text)
		}
		for _, m := range one.uncertainCalls {
			for _, f := range m.made {
				if text := string(f.data(f.sizes[0])); f.source == anon {
					if times[text] > 1 {
						wrong = append(wrong, fmt.Errorf("VIOLATION: %s is there %d times", f, times[text]))
					}
					delete(times, text)
				}
			}
		}
	}
	for text := range times {
		wrong = append(wrong, fmt.Errorf("VIOLATION: a frame of %s is there that was counted down, or never was: %.80q", anon, text))
	}
	return errors.Join(wrong...)
}

// exact compares Redis with the model. Until a sweep, it tolerates leftovers of frames
// that old clients decremented to zero.
func (w *world) exact(got map[wire.FrameKey]*storedValues, swept bool) error {
	var wrong []error
	for f, n := range w.counts {
		if stored := got[f.key]; n > 0 && !w.uncertain[f.key] && stored == nil {
			wrong = append(wrong, fmt.Errorf("VIOLATION: %s with %d uses is gone", f, n))
		}
	}
	for k, stored := range got {
		f := w.byKey[k]
		switch slot := w.slots[k]; {
		case k.Source() == anon || w.uncertain[k] || !swept && w.spent[k]:
		case slot != nil:
			wrong = append(wrong, slot.whole(stored))
			if stored.count != "1" {
				wrong = append(wrong, fmt.Errorf("VIOLATION: %s has the count %s", slot, stored.count))
			}
		case f == nil || w.counts[f] <= 0:
			wrong = append(wrong, fmt.Errorf("VIOLATION: %s is there with count %q and %v, and should be gone", k, stored.count, slices.Collect(maps.Keys(stored.data))))
		default:
			wrong = append(wrong, f.whole(stored))
			if stored.count != fmt.Sprint(w.counts[f]) {
				wrong = append(wrong, fmt.Errorf("VIOLATION: %s has the count %s, want %d", f, stored.count, w.counts[f]))
			}
		}
	}
	for k, f := range w.slots {
		if got[k] == nil {
			wrong = append(wrong, fmt.Errorf("VIOLATION: %s is gone", f))
		}
	}
	return errors.Join(append(wrong, w.unnamed(got, w.now(), true))...)
}

// resolve determines the outcome of interrupted calls that were never retried. Each must
// have been applied completely or not at all.
func (w *world) resolve(got map[wire.FrameKey]*storedValues, eraChanged bool) error {
	for _, one := range w.workers {
		for _, m := range one.uncertainCalls {
			if err := one.resolve(m, got, eraChanged); err != nil {
				return err
			}
		}
		one.uncertainCalls = nil
	}
	return nil
}

func (w *worker) resolve(m uncertainCall, got map[wire.FrameKey]*storedValues, eraChanged bool) error {
	for _, f := range m.made {
		f.st.Store(&guarantees{when: w.fixture.now(), level: master})
		if f.source == anon {
			for k, stored := range got {
				if k.Source() == anon && bytes.Equal(stored.data[f.sizes[0]], f.data(f.sizes[0])) {
					w.anon = append(w.anon, f)
				}
			}
			continue
		}
		stored := got[f.key]
		if stored == nil {
			continue
		}
		if err := f.whole(stored); err != nil {
			return err
		}
		if stored.count != fmt.Sprint(f.count) {
			return fmt.Errorf("VIOLATION: %s has the count %s, want %d", f, stored.count, f.count)
		}
		w.hold(f).n = f.count
	}
	done := 0
	for i, h := range m.holds {
		count, stored := int64(0), got[h.f.key]
		if stored != nil {
			fmt.Sscan(stored.count, &count)
			if err := h.f.whole(stored); err != nil {
				return err
			}
		}
		switch left := h.n + h.extra; {
		case count == left:
		case count == left-m.by[i]:
			done++
			h.n -= m.by[i]
		default:
			return fmt.Errorf("VIOLATION: %s has the count %d, want %d or %d", h.f, count, left, left-m.by[i])
		}
		w.holds[h.f] = h
		if !slices.Contains(w.order, h) {
			w.order = append(w.order, h)
		}
	}
	if changed := slices.ContainsFunc(m.by, func(by int64) bool { return by != 0 }); changed && done > 0 && done < len(m.holds) && !eraChanged {
		return fmt.Errorf("VIOLATION: a batch was done for %d of %d frames: %s", done, len(m.holds), heldFrames(m.holds))
	}
	return nil
}

func heldFrames(holds []*hold) string {
	var b strings.Builder
	for _, h := range holds {
		fmt.Fprintf(&b, "%s; ", h.f)
	}
	return b.String()
}
