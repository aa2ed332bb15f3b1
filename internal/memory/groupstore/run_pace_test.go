package groupstore_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// throughStage returns the first update of a run that awaits both groups of withStage.
func throughStage(id string) groupstore.RunUpdate {
	u := awaiting(id, "stage")
	u.Stages = []groupstore.RunStage{{Source: stageSource, Parent: source, Stage: "stage", Await: []wire.GroupName{"g"}}}
	return u
}

func wantGivenUp(t *testing.T, got groupstore.RunReport, want ...wire.FailedFrame) {
	t.Helper()
	if got.Missed || !slices.Equal(got.GivenUp, want) {
		t.Errorf("got %+v, want %v given up and no other frame missed", got, want)
	}
}

func TestRunNamesFailedFramesUntilTheyAreNoted(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	u := throughStage("r1")
	u.Progress, u.NameFailures = true, true
	r := beginRun(t, c, u)

	r.write(1, 2)
	must(t, rdb.Del(t.Context(), key(1).Count()).Err())
	forward(t, c, stage, take(t, c, stage, 1)[0].Mark)
	for range 2 {
		wantGivenUp(t, r.close(), wire.FailedFrame{Frame: key(1).String(), Group: "stage", Reason: "lost"})
	}

	r.update.Noted = []string{key(1).String()}
	wantGivenUp(t, r.close())

	for range groupstore.MaxFailures {
		returnFrames(t, c, next, groupstore.Return{}, take(t, c, next, 1)[0].Mark)
	}
	must(t, c.TendRuns(t.Context(), false))
	wantRunning(t, c, "after the last frame", false)
	wantGivenUp(t, r.close(), wire.FailedFrame{Frame: key(2).String(), Group: "g", Reason: "failed"})
	wantNoKeys(t, rdb, "framedb:awaited*", "framedb:given-up:*")
}

func TestRunReportsLossesThatItCannotName(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 10, source)
	for id, lose := range map[string]func(*run){
		"failover": func(r *run) { r.update.Frames++ },
		"abort":    func(r *run) { r.abort("stopped") },
		"library9": func(r *run) {
			r.write(1)
			must(t, rdb.Del(t.Context(), groupstore.WaitingKey("g", source)).Err())
		},
	} {
		u := awaiting(id, "g")
		u.Progress, u.NameFailures = true, true
		r := beginRun(t, c, u)
		wantGivenUp(t, r.heartbeat())

		lose(r)
		if before, after := r.heartbeat(), r.close(); !before.Missed || !after.Missed {
			t.Errorf("%s: got %+v and then %+v, want a missed frame in both", id, before, after)
		}
	}
}

func TestRunWindowFollowsTheBatches(t *testing.T) {
	p := newPool(t)
	r := beginRun(t, p.cluster, throughStage("r1"))
	wantWindow := func(want int) {
		t.Helper()
		if got := r.heartbeat(); got.Window != want || got.Over {
			t.Errorf("got %+v, want a window of %d", got, want)
		}
	}
	wantWindow(wire.RunWindow)

	take(t, p.cluster, p.slow, 32)
	take(t, p.cluster, p.fast, 32)
	take(t, p.cluster, p.next, 8)
	wantWindow(2 * (32 + 32 + 8))

	leave(t, p.cluster, p.slow)
	wantWindow(2 * (32 + 8))

	// A whole window that the writer has not counted yet is not another program's.
	r.update.Window = 300
	for n := range 300 {
		write(t, p.cluster, source, n)
	}
	wantWindow(300)
}

func TestUnorderedRunPassesASlowWorker(t *testing.T) {
	p := newPool(t)
	u := throughStage("r1")
	u.Unordered = true
	beginRun(t, p.cluster, u)

	p.hold(p.slow, 1)
	p.hold(p.fast, 2)
	p.forward(p.fast, 2)
	p.want(2)
}

func TestRunChargesNamedDataToItsShare(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	const share, size = 8 << 20, 3 << 20
	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "32mb").Err())
	stage, next := withStage(t, c)
	r := beginRun(t, c, throughStage("r1"))

	r.write(1, 2)
	f := withData(take(t, c, stage, 1)[0].Mark)
	f.Data[0].Bytes = make([]byte, size)
	must(t, c.Forward(t.Context(), stage, f))
	wantTaken(t, c, stage)
	testkit.Until(t, "the writer gets less memory", testkit.Holds(func() bool { return r.heartbeat().Share == share-size }))

	// The reader may need a further frame before it acknowledges this one.
	wantTaken(t, c, next, 1)
	wantTaken(t, c, stage, 2)
}

// workOf returns how many commands Redis runs for some work, and how many bytes it sends.
func workOf(t *testing.T, rdb *redis.Client, work func()) (commands map[string]int, sent int) {
	t.Helper()
	must(t, rdb.ConfigResetStat(t.Context()).Err())
	work()

	info := rdb.InfoMap(t.Context(), "commandstats", "stats").Val()
	commands = map[string]int{}
	for name, line := range info["Commandstats"] {
		calls := 0
		fmt.Sscanf(line, "calls=%d", &calls)
		commands[strings.TrimPrefix(name, "cmdstat_")] = calls
	}

	sent, err := strconv.Atoi(info["Stats"]["total_net_output_bytes"])
	must(t, err)
	return commands, sent
}

// A third of the window waits, a third is pending, and a third is parked behind a slow worker.
func TestRunWaitsWithoutReadingItsWindow(t *testing.T) {
	p := newPool(t)
	must(t, p.rdb.ConfigSet(t.Context(), "maxmemory", "64mb").Err())
	u := throughStage("r1")
	u.Progress, u.NameFailures, u.Window = true, true, wire.MaxRunWindow
	r := beginRun(t, p.cluster, u)

	const third = 150
	p.overtake(third)
	for n := range 2 * third {
		write(t, p.cluster, source, 1000+n)
	}
	r.update.Frames = 3 * third
	_, err := p.Deliver(t.Context(), p.fast, groupstore.Demand{Frames: third, Most: third})
	must(t, err)

	var known groupstore.Progress
	wait := func() {
		const reshare = `
			local run = cjson.decode(redis.call('HGET', 'framedb:runs', ARGV[1]))
			run.shared_at = nil
			return redis.call('HSET', 'framedb:runs', ARGV[1], cjson.encode(run))`
		must(t, p.rdb.Eval(t.Context(), reshare, nil, string(source)).Err())

		var got groupstore.RunReport
		got, known, err = p.UpdateRunAfter(t.Context(), source, r.update, known)
		if err != nil || len(got.Unfinished) != 3*third {
			t.Fatalf("got %d unfinished frames, %v, want %d", len(got.Unfinished), err, 3*third)
		}
		must(t, p.TendOrder(t.Context(), 0))
	}
	wait()

	commands, sent := workOf(t, p.rdb, wait)
	if commands["strlen"] > 64 || commands["hvals"]+commands["zrange"] > 0 || sent > 4096 {
		t.Errorf("got the commands %v and %d bytes, want a sample of the frames, and no list of them", commands, sent)
	}

	p.forward(p.slow, 1)
	wantCounters(t, p.cluster, "g", counters{Waiting: third})
	acknowledge(t, p.cluster, p.next, []groupstore.Mark{wantNext(t, p.cluster, p.next, 1, 0).Mark})
	got, _, err := p.UpdateRunAfter(t.Context(), source, r.update, known)
	if err != nil || len(got.Unfinished) != 3*third-1 || got.Unfinished[key(1).String()] {
		t.Errorf("got %d unfinished frames, %v, want all but the first", len(got.Unfinished), err)
	}
}

func TestRunListsAFrameThatHasReplacedAFinishedOne(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	r := beginRun(t, c, ofJob("r1"))
	r.write(1)
	_, known, err := c.UpdateRunAfter(t.Context(), source, r.update, groupstore.Progress{})
	must(t, err)

	acknowledge(t, c, m, wantTaken(t, c, m, 1))
	r.write(2)
	got, _, err := c.UpdateRunAfter(t.Context(), source, r.update, known)
	if err != nil || len(got.Unfinished) != 1 || !got.Unfinished[key(2).String()] {
		t.Errorf("got the unfinished frames %v, %v, want only the second", got.Unfinished, err)
	}
}

func TestRunListsUnfinishedFramesInAFullRedis(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	r := beginRun(t, c, ofJob("r1"))
	r.write(1, 2)
	take(t, c, m, 1)

	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "1").Err())
	if got := r.heartbeat().Unfinished; len(got) != 2 {
		t.Errorf("got the unfinished frames %v, want two", got)
	}
}
