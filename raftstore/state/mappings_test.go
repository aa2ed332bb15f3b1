package state_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// capturedView holds a view and the results of all its mapping queries, which must never change.
type capturedView struct {
	view *state.View
	rows string
}

func capture(v *state.View) capturedView { return capturedView{v, describeView(v)} }

func describeView(v *state.View) string {
	var all []string
	add := func(desc string, rows ...*wire.Mapping) {
		for _, m := range rows {
			all = append(all, fmt.Sprintf("%s %+v", desc, *m))
		}
	}
	add("all", v.Mappings()...)
	for _, s := range v.SourcesAfter("", "", 10) {
		add("of "+string(s), v.MappingsOf(s)...)
		for _, tag := range []wire.NodeTag{"node-1", "node-2"} {
			if m, ok := v.Mapping(s, tag); ok {
				add("one", m)
			}
		}
	}
	for _, c := range []wire.ClusterName{"a", "b", "c", "d"} {
		add("to "+string(c), v.MappingsTo(c)...)
	}
	return fmt.Sprint(all)
}

// Applying commands singly and in batches gives the same state and leaves earlier views
// unchanged.
func TestBatchEqualsSequentialCommands(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		one, two := newLog(), newLog()
		var entries []state.Entry
		var results []state.Result
		var views []capturedView
		for range rapid.IntRange(1, 60).Draw(t, "n") {
			id := wire.RequestID(rapid.SampledFrom([]string{"", "", "r1", "r2"}).Draw(t, "id"))
			b, err := state.Encode(command().Draw(t, "cmd"), id, epoch)
			if err != nil {
				t.Fatal(err)
			}
			one.index++
			results = append(results, one.Apply(one.index, b))
			entries = append(entries, state.Entry{Index: one.index, Envelope: b})
			if rapid.IntRange(0, 7).Draw(t, "end") == 0 {
				views = append(views, capture(two.View()))
				compare(t, results, two.ApplyAll(entries))
				entries, results = nil, nil
			}
		}
		if len(entries) > 0 {
			compare(t, results, two.ApplyAll(entries))
		}
		if one.tables(t) != two.tables(t) {
			t.Fatalf("states differ:\n%s\n%s", one.tables(t), two.tables(t))
		}
		checkCounts(t, two.View())
		for _, v := range views {
			if now := describeView(v.view); now != v.rows {
				t.Fatalf("a view changed from\n%s\nto\n%s", v.rows, now)
			}
		}
	})
}

func compare(t *rapid.T, want, got []state.Result) {
	if a, b := fmt.Sprintf("%+v", want), fmt.Sprintf("%+v", got); a != b {
		t.Fatalf("results differ: %s and %s", a, b)
	}
}

// TestBatchesExpireRequestsLikeSingleCommands has more requests than are
// remembered by age alone, old and new ones in one batch.
func TestBatchesExpireRequestsLikeSingleCommands(t *testing.T) {
	testkit.Slow(t)
	one, two := newLog(), newLog()
	register := state.RegisterNode{Node: wire.Node{Name: "n1"}}
	must(t, one.do(t, register))
	must(t, two.do(t, register))
	var batch []state.Entry
	for i := range 9000 {
		if i == 4000 || i == 4500 {
			one.now = one.now.Add(11 * time.Minute)
		}
		id := wire.RequestID(fmt.Sprint("r", i))
		if i%1000 == 999 {
			id = wire.RequestID(fmt.Sprint("r", i-300)) // some are repeated
		}
		b, err := state.Encode(state.LabelNode{Name: "n1", Label: "t"}, id, one.now)
		if err != nil {
			t.Fatal(err)
		}
		one.index++
		one.Apply(one.index, b)
		if batch = append(batch, state.Entry{Index: one.index, Envelope: b}); len(batch) == 4750 || i == 8999 {
			two.ApplyAll(batch)
			batch = nil
		}
	}
	if one.tables(t) != two.tables(t) {
		t.Error("other requests are remembered")
	}
}

// Each kind of query wakes up on a change that affects its result.
func TestChangedWakesForEachKindOfQuery(t *testing.T) {
	for desc, ask := range map[string]func(*state.View){
		"a mapping":           func(v *state.View) { v.Mapping("s1", "node-1") },
		"one that is not":     func(v *state.View) { v.Mapping("new", "node-1") },
		"a source":            func(v *state.View) { v.MappingsOf("s1") },
		"one without":         func(v *state.View) { v.MappingsOf("new") },
		"a cluster":           func(v *state.View) { v.MappingsTo("a") },
		"another cluster":     func(v *state.View) { v.MappingsTo("b") },
		"all":                 func(v *state.View) { v.Mappings() },
		"the sources":         func(v *state.View) { v.SourcesAfter("", "", 1) },
		"asked when it is so": nil,
	} {
		t.Run(desc, func(t *testing.T) {
			l := populated(t)
			v := l.View()
			late := ask == nil
			if !late {
				ask(v)
			}
			must(t, l.do(t, state.UpdateMetadata{Source: "s1", NodeTag: "node-1", Metadata: []byte(`{"a":1}`)}))
			must(t, l.do(t, state.UpdateMetadata{Source: "s2", NodeTag: "node-1", Metadata: []byte(`{"a":1}`)}))
			must(t, l.do(t, state.CreateMapping{Source: "new", NodeTag: "node-1"}))
			if late {
				v.MappingsOf("s1")
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := v.Changed(ctx); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// A change of one source wakes few watchers of other sources.
func TestChangedWakesFewUnrelatedWatchers(t *testing.T) {
	l := populated(t)
	var woken []int
	done, cancel := context.WithCancel(t.Context())
	cancel()
	var views []*state.View
	for i := range 100 {
		v := l.View()
		v.MappingsOf(wire.SourceID(fmt.Sprint("other-", i)))
		views = append(views, v)
	}
	must(t, l.do(t, state.UpdateMetadata{Source: "s1", NodeTag: "node-1", Metadata: []byte(`{"a":1}`)}))
	for i, v := range views {
		if v.Changed(done) == nil {
			woken = append(woken, i)
		}
	}
	if len(woken) > 10 {
		t.Errorf("%d of 100 were woken: %v", len(woken), slices.Clip(woken))
	}
}
