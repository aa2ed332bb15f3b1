package keeper

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// A new source is delayed only briefly and does not delay others, however many keys are
// set meanwhile.
func TestNewSourceDelaysNoOtherSource(t *testing.T) {
	h := newAssembler(func() Sources { return testSources{"old": {}, "new": {}} })
	now := time.UnixMilli(1_700_000_000_000)
	set := func(source wire.SourceID, n int) (ready int) {
		f := frame(source, n)
		for _, key := range []string{f.Data("8x8"), f.Count(), f.Data("4x4"), "something else"} {
			ready += len(h.add(nil, key, now))
		}
		return ready
	}
	set("old", 0)
	if first := h.announcements(h.overdue(now.Add(firstFrameWindow + 1))); len(first) != 1 || fmt.Sprint(first[0].Sizes) != "[8x8 4x4]" {
		t.Errorf("got %+v, want the first frame with both sizes", first)
	}
	held := 0
	for n := range 1000 {
		now = now.Add(firstFrameWindow / 20)
		if set("old", n) != 1 {
			t.Fatalf("frame %d of the old source waits", n)
		}
		held += 1 - set("new", n) - len(h.overdue(now))
	}
	if held != 0 {
		t.Errorf("%d frames of the new source wait", held)
	}
	if set("stranger", 1) > 0 || len(h.sizes) != 2 {
		t.Error("a source without groups is heard")
	}
}

// Each frame has a new size, and its count is named first.
func TestAssemblerHandlesChangingSizes(t *testing.T) {
	h := newAssembler(func() Sources { return testSources{"crops": {}} })
	h.sizes["crops"] = []string{"0x0"}
	for n := range 1000 {
		f, size := frame("crops", n), fmt.Sprint(n+1, "x9")
		ready := len(h.add(h.add(nil, f.Count(), time.Time{}), f.Data(size), time.Time{})) == 1
		sizes := h.announcements([]wire.FrameKey{f})[0].Sizes
		if !ready || sizes[len(sizes)-1] != size || len(sizes) > wire.MaxIngestSizes+1 {
			t.Fatalf("frame %d: ready %v with sizes %v", n, ready, sizes)
		}
	}
}

func TestAssemblerSkipsFramesThatWritersAnnounce(t *testing.T) {
	h := newAssembler(func() Sources { return testSources{"cam": {}} })
	h.sizes["cam"] = []string{"8x8"}
	set := func(n int) []wire.FrameKey {
		return h.add(h.add(nil, frame("cam", n).Count(), time.Time{}), frame("cam", n).Data("8x8"), time.Time{})
	}
	var got []uint64
	for _, ready := range [][]wire.FrameKey{
		h.announced(set(1), frame("cam", 1)), h.announced(set(2), frame("cam", 2)), set(3), set(4), set(5),
		h.announced(nil, frame("cam", 5)), set(6), h.overdue(time.Time{}), set(7),
	} {
		for _, f := range ready {
			got = append(got, f.Number)
		}
	}
	if fmt.Sprint(got) != "[1 3 4 5 6 7]" || h.isHolding() {
		t.Errorf("the Keeper announces %v, want all but frame 2, in order", got)
	}
}

// A local source has a descriptor instead of data keys, so its sizes are never known.
func TestAssemblerForgetsAnnouncedFramesWithoutData(t *testing.T) {
	a := newAssembler(func() Sources { return testSources{"cam": {}} })
	for n := range 3 {
		var ready []wire.FrameKey
		f := frame("cam", n)
		for _, key := range []string{f.Count(), frames.DescriptorKey(f), markKey} {
			ready = a.add(ready, key, time.Now())
		}
		if ready = a.announced(ready, f); len(ready) > 0 || a.isHolding() || len(a.dataless[0]) > 0 {
			t.Fatalf("frame %d: %d ready, holding %v, %d wait for data; want nothing", n, len(ready), a.isHolding(), len(a.dataless[0]))
		}
	}
}

// However the keys of frames interleave, a frame is ready at some time after both its count
// and data are set. A frame that is written atomically is ready once.
func TestAssemblerFindsEveryFrame(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newAssembler(func() Sources { return testSources{"a": {}, "b": {}} })
		h.sizes["a"], h.sizes["b"] = []string{"8x8"}, []string{"8x8"}
		atomic := rapid.Bool().Draw(t, "atomic")
		var all []wire.FrameKey
		var keys []string
		for n := range 6 {
			f := frame([]wire.SourceID{"a", "b"}[n%2], n)
			all, keys = append(all, f), append(keys, rapid.Permutation([]string{f.Count(), f.Data("8x8"), f.Data("4x4")}).Draw(t, "keys")...)
		}
		if !atomic {
			keys = rapid.Permutation(keys).Draw(t, "order")
		}
		var ready, complete []wire.FrameKey
		for i, key := range keys {
			now := h.add(nil, key, time.Time{})
			if i == len(keys)-1 || !atomic && rapid.Bool().Draw(t, "pause") {
				now = append(now, h.overdue(time.Time{})...)
			}
			for _, f := range now {
				set := func(key string) bool { return slices.Contains(keys[:i+1], key) }
				if ready = append(ready, f); set(f.Count()) && (set(f.Data("8x8")) || set(f.Data("4x4"))) {
					complete = append(complete, f)
				}
			}
		}
		if atomic && !slices.Equal(ready, all) || slices.ContainsFunc(all, func(f wire.FrameKey) bool { return !slices.Contains(complete, f) }) {
			t.Fatalf("keys %q make %v ready, and of these %v were complete", keys, ready, complete)
		}
	})
}

func TestAssemblerKeepsFramesWhoseAnnouncementFailed(t *testing.T) {
	h := newAssembler(func() Sources { return testSources{"a": {}} })
	h.sizes["a"] = []string{"8x8"}
	one, two, token := frame("a", 1), frame("a", 2), framewrite.FrameTokenPrefix+"x"
	got := h.addAll([]string{
		framewrite.AnnouncingKey, one.Count(), one.Data("8x8"), markKey, token,
		framewrite.AnnouncingKey, two.Count(), two.Data("8x8"), token,
	})
	if len(got) != 1 || got[0].Frame != two {
		t.Errorf("got %v, want only %v", got, two)
	}
}
