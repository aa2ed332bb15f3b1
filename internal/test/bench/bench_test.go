package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// scripted returns a side that logs its name and returns the given rates after its warm-up.
func scripted(log *string, name string, rates ...float64) side {
	rates = append([]float64{1}, rates...)
	return func(time.Duration) (rate float64) {
		*log += name
		rate, rates = rates[0], rates[1:]
		return rate
	}
}

// A machine that halves its speed during the run must not change the ratio.
func TestRatiosAreTakenWithinARound(t *testing.T) {
	var order string
	b := &bench{rounds: 5, slot: time.Second}
	b.compare(comparison{name: "read", peer: "peer", goal: 0.48, bytes: 1e6, before: func(int) { order += "|" },
		ours: scripted(&order, "a", 200, 210, 100, 90, 110), theirs: scripted(&order, "b", 100, 100, 50, 50, 50)})
	var out strings.Builder
	err := b.print(&out, "machine")
	const want = "read  0.50 × (0.45-0.56)  ≤ 0.48: within noise  110/s, 110 MB/s; peer: 50/s, 50 MB/s\nmachine\n"
	if err != nil || order != "ab|ab|ba|ab|ba|ab" || !strings.HasSuffix(out.String(), want) {
		t.Errorf("order %s, error %v:\n%s", order, err, &out)
	}
}

func TestStalledSampleDoesNotChangeRatio(t *testing.T) {
	var order string
	b := &bench{rounds: 1, slot: 3 * shortTurn}
	b.compare(comparison{turn: shortTurn, ours: scripted(&order, "a", 50, 1, 100), theirs: scripted(&order, "b", 40, 80, 80)})
	if order != "ababbaab" || b.rows[0].Value != 0.8 {
		t.Errorf("order %s, rows %v", order, b.rows)
	}
}

func TestRatiosDivideOurCostByThePeers(t *testing.T) {
	b := new(bench)
	b.reportCosts("hop", []float64{1}, []float64{4}, 0)

	fast := sample{delays: []time.Duration{time.Second}, cpu: time.Second, rate: 4}
	slow := sample{delays: []time.Duration{4 * time.Second}, cpu: 4 * time.Second, rate: 1}
	b.reportDelivery(cell{}, "peer", [3]float64{}, []sample{fast}, []sample{slow})

	if len(b.rows) != 4 || slices.ContainsFunc(b.rows, func(r row) bool { return r.Value != 0.25 }) {
		t.Errorf("got %v, want four rows of 0.25", b.rows)
	}
}

// The values come from the tables for the sign test.
func TestCutOffKeeps95Percent(t *testing.T) {
	for n, want := range map[int]int{1: 0, 5: 0, 6: 0, 8: 0, 9: 1, 11: 1, 12: 2, 15: 3, 20: 5, 31: 9, 100: 39} {
		if got := cutOff(n); got != want {
			t.Errorf("cutOff(%d) = %d, want %d", n, got, want)
		}
	}
}

func TestVerdictsCompareResultWithGoal(t *testing.T) {
	for g, want := range map[goal]string{
		{}: "", {lower: 3}: "≥ 3: met", {lower: 4}: "≥ 4: MISSED",
		{upper: 3}: "≤ 3: met", {upper: 2}: "≤ 2: within noise", {upper: 1}: "≤ 1: MISSED",
	} {
		if got := g.verdict(3, 2); got != want {
			t.Errorf("%+v: got %q, want %q", g, got, want)
		}
	}
}

func TestRowsArePrintedAtOnce(t *testing.T) {
	path, stderr := filepath.Join(t.TempDir(), "stderr"), os.Stderr
	os.Stderr = must(os.Create(path))
	defer func() {
		os.Stderr.Close()
		os.Stderr = stderr
	}()

	b := new(bench)
	b.report("memory", 120, "MiB", goal{}, "idle")
	b.reportRatios("read", []float64{0.5}, 0, "peer: 50/s")

	const want = "bench: memory = 120 MiB  idle\nbench: read = 0.50 × (0.50-0.50)  peer: 50/s\n"
	if got := string(must(os.ReadFile(path))); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailureAbortsAndCleansUp(t *testing.T) {
	var order string
	err := (&bench{ctx: t.Context()}).try(func(b *bench) {
		b.cleanup(func() error { order += "1"; return nil })
		b.cleanup(func() error { order += "2"; return nil })
		b.serial(1, func() error { return io.EOF })(0)
		order += "continued"
	})
	if !errors.Is(err, io.EOF) || order != "21" {
		t.Errorf("order %s, error %v", order, err)
	}
}

func TestBadFlagsAreRejected(t *testing.T) {
	for _, bad := range []string{"-run=x", "-rounds=0", "-slot=1h", "-kills=101", "-agents=2", "-objects=5", "-pictures=5", "-cells=go/2KiB/*/*", "data"} {
		if new(bench).parseFlags([]string{bad}) == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

func TestMatchTakesAlternatives(t *testing.T) {
	for match, want := range map[string]bool{"": false, "get": false, "put": true, "put|4 KiB": false, "put|1 MiB": true} {
		if got := (&bench{match: match}).skips("get 4 KiB"); got != want {
			t.Errorf("-match %q: got skips = %t, want %t", match, got, want)
		}
	}
}

func TestSelectCells(t *testing.T) {
	for patterns, want := range map[string]int{"goals": len(deliveryGoals), "go/1KiB/*/direct": 3, "go/1KiB/*/direct,*/1KiB/2/direct": 4} {
		if got, err := selectCells(strings.Split(patterns, ",")); err != nil || len(got) != want {
			t.Errorf("%s: got %v, %v; want %d cells", patterns, got, err, want)
		}
	}
}

// mapWay keeps objects in a map, and passes what it reads through change. It is for one client.
func mapWay(name string, change func([]byte)) (*objectWay, map[string][]byte) {
	stored := map[string][]byte{}
	return objectCalls{
		put: func(key string, data []byte) error {
			stored[key] = data
			return nil
		},
		get: func(key string, _ *objects.Range, buffer []byte) error {
			copy(buffer, stored[key])
			change(buffer)
			return nil
		},
		delete: func(key string) error {
			delete(stored, key)
			return nil
		},
	}.way(name, nil), stored
}

func TestCostRowsFollowMatch(t *testing.T) {
	b := &bench{ctx: t.Context(), rounds: 2, slot: time.Millisecond, small: true, match: "get 4 KiB, ours, 1 client"}
	err := b.try(func(b *bench) {
		ours, _ := mapWay("ours", func([]byte) {})
		other, untouched := mapWay("other", func([]byte) {})
		ours.limit = b.plainFileWay()
		b.compareCosts(costComparison{ours: []*objectWay{ours, other}, peer: b.plainFileWay()}, commonCases()...)

		if len(untouched) > 0 {
			t.Errorf("got %d objects in a way that is not selected, want none", len(untouched))
		}
	})
	if err != nil || len(b.rows) != 1 {
		t.Fatalf("got the rows %v and the error %v, want one row", b.rows, err)
	}
	if got := b.rows[0]; got.Name != byID+b.match || !(got.Value > 0) || !strings.Contains(got.Detail, "limit") {
		t.Errorf("got %+v, want the selected row with a ratio and a limit", got)
	}
}

func TestCostsRefuseAWrongByte(t *testing.T) {
	b := &bench{ctx: t.Context(), rounds: 1, small: true}
	err := b.try(func(b *bench) {
		ours, _ := mapWay("ours", func(data []byte) { data[len(data)/2]++ })
		b.compareCosts(costComparison{ours: []*objectWay{ours}, peer: b.plainFileWay()}, putsAndGets(1, 4<<10)...)
	})
	if err == nil || len(b.rows) > 0 {
		t.Errorf("got the rows %v and the error %v, want only an error", b.rows, err)
	}
}

func TestCostsAreForOneObject(t *testing.T) {
	load := objectLoad{Call: callGet, Objects: 20, Clients: 3, Repeats: 4}
	var calls atomic.Int64
	load.each(func(int, int) error {
		calls.Add(1)
		return nil
	})
	if got := load.transfers(); got != 100 || calls.Load() != 100 {
		t.Errorf("got %d transfers for %d calls, want 100 of each", got, calls.Load())
	}
	if got, want := load.with(callGetMany).transfers(), 5*3*trainingBatch; got != want {
		t.Errorf("get_many: got %d transfers, want %d", got, want)
	}
}

func TestComparisonsRunOnRedis(t *testing.T) {
	c := redistest.StartCluster(t, 1)
	b := &bench{ctx: t.Context(), rounds: 2, slot: 10 * time.Millisecond}
	err := b.try(func(b *bench) {
		cluster := frames.New(frames.Config{Password: redistest.Password}, benchCluster, c.Members(benchCluster))
		b.cleanup(cluster.Close)
		to := b.unixTarget(cluster, c.Servers[0].Socket, redistest.Password)
		b.compareData(to, 1<<10)
		b.compareDecrement(to)
	})
	if err != nil || len(b.rows) != 4 || slices.ContainsFunc(b.rows, func(r row) bool { return !(r.Value > 0) }) {
		t.Errorf("rows %v, error %v", b.rows, err)
	}
}
