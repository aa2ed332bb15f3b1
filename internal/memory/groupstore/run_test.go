package groupstore_test

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// run sends the updates of a run's writer.
type run struct {
	t      *testing.T
	c      *cluster
	update groupstore.RunUpdate
}

// beginRun begins a run on the source.
func beginRun(t *testing.T, c *cluster, u groupstore.RunUpdate) *run {
	t.Helper()
	u.Begin = true
	r := &run{t: t, c: c, update: u}
	if got := r.heartbeat(); !got.Begun || got.Over {
		t.Fatalf("got %+v, want a run that has begun", got)
	}

	r.update.Resumed = true
	return r
}

// awaiting returns the first update of a run that awaits one group.
func awaiting(id string, group wire.GroupName) groupstore.RunUpdate {
	return groupstore.RunUpdate{ID: id, Await: []wire.GroupName{group}}
}

func (r *run) heartbeat() groupstore.RunReport {
	r.t.Helper()
	report, _, err := r.c.UpdateRunAfter(r.t.Context(), source, r.update, groupstore.Progress{})
	must(r.t, err)
	return report
}

func (r *run) write(numbers ...int) {
	r.t.Helper()
	write(r.t, r.c, source, numbers...)
	r.update.Frames += int64(len(numbers))
}

// close says that no frame follows.
func (r *run) close() groupstore.RunReport {
	r.t.Helper()
	r.update.Close = true
	return r.heartbeat()
}

func (r *run) abort(reason string) {
	r.t.Helper()
	r.update.Abort, r.update.Error = true, reason
	r.heartbeat()
}

// ageHeartbeat moves the last heartbeat of the source's run into the past.
func ageHeartbeat(t *testing.T, rdb *redis.Client, by time.Duration) {
	t.Helper()
	const script = `
		local run = cjson.decode(redis.call('HGET', 'framedb:runs', ARGV[1]))
		run.beat = run.beat - ARGV[2]
		run.watched = run.watched and run.beat
		return redis.call('HSET', 'framedb:runs', ARGV[1], cjson.encode(run))`
	must(t, rdb.Eval(t.Context(), script, nil, string(source), by.Milliseconds()).Err())
}

func wantRunning(t *testing.T, c *cluster, when string, want bool) {
	t.Helper()
	if got, err := c.HasRun(t.Context(), source); got != want || err != nil {
		t.Fatalf("HasRun %s: got %v, %v, want %v", when, got, err, want)
	}
}

func TestRunListsTheGroupsBeforeItBegins(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	must(t, c.Subscribe(t.Context(), planOf(5, groupstore.GroupPlan{KeepLast: 10, Permanent: true}, groupstore.Subscription{})))
	consume(t, c, "live", "A", 1, source)

	got, _, err := c.UpdateRunAfter(t.Context(), source, groupstore.RunUpdate{ID: "r1"}, groupstore.Progress{})
	must(t, err)
	want := map[wire.GroupName]groupstore.RunGroup{"g": {Permanent: true}, "live": {Consumed: true}}
	if got.Begun || !maps.Equal(got.Groups, want) {
		t.Errorf("got %+v, want a waiting run with the groups %+v", got, want)
	}
}

func TestRunProtectsOnlyAwaitedGroups(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	consume(t, c, "g", "A", 1, source)
	consume(t, c, "live", "B", 1, source)
	beginRun(t, c, awaiting("r1", "g")).write(1, 2, 3)
	wantCounters(t, c, "live", counters{Dropped: 2, Waiting: 1})

	// A full Redis passes over the awaited group, although that has the most frames.
	must(t, rdb.ConfigSet(t.Context(), "maxmemory", "100").Err())
	if got, err := c.Relieve(t.Context()); got.Group != "live" || err != nil {
		t.Errorf("Relieve: got %+v, %v, want frames of the group live", got, err)
	}

	wantCounters(t, c, "g", counters{Waiting: 3})
	if got, running, err := c.RunBacklog(t.Context(), source); got != 3 || !running || err != nil {
		t.Errorf("RunBacklog: got %d, %v, %v, want 3 of a running run", got, running, err)
	}
}

func TestRunEndsWithItsLastAcknowledgement(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	m := consume(t, c, "g", "A", 1, source)
	r := beginRun(t, c, awaiting("r1", "g"))
	r.write(1)
	marks := wantTaken(t, c, m, 1)
	if got := r.close(); got.Over || got.Backlog != 1 {
		t.Errorf("with a pending frame: got %+v, want a backlog of 1", got)
	}

	acknowledge(t, c, m, marks)
	must(t, c.TendRuns(t.Context(), false))
	wantRunning(t, c, "after the acknowledgement", false)
	if got := r.close(); !got.Over || got.Failed || got.Error != "" {
		t.Errorf("the repeated update: got %+v, want a run that has succeeded", got)
	}

	// The group drops frames again.
	write(t, c, source, 2, 3)
	wantStored(t, rdb, source, 3)
}

func TestRunReportsUnfinishedAndMissedFrames(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	m := consume(t, c, "g", "A", 10, source)
	r := beginRun(t, c, awaiting("r1", "g"))
	r.update.Progress = true
	r.write(1, 2)
	marks := wantTaken(t, c, m, 1, 2)
	r.write(3)

	acknowledge(t, c, m, marks[:1])
	want := map[string]bool{key(2).String(): true, key(3).String(): true}
	if got := r.heartbeat(); got.Missed || !maps.Equal(got.Unfinished, want) {
		t.Errorf("got %+v, want %v unfinished and none missed", got, want)
	}

	_, err := c.EndFrames(t.Context(), m, groupstore.Lost, marks[1:])
	must(t, err)
	if got := r.heartbeat(); !got.Missed {
		t.Errorf("after a loss: got %+v, want a missed frame", got)
	}

	acknowledge(t, c, m, wantTaken(t, c, m, 3))
	if got := r.close(); !got.Over || got.Failed || !strings.Contains(got.Error, "group g has not acknowledged 1 ") {
		t.Errorf("got %+v, want an error that concerns only group g", got)
	}
}

func TestRunFailsWithItsReason(t *testing.T) {
	t.Parallel()
	for reason, cause := range map[string]func(*run){
		"the disk is full":   func(r *run) { r.abort("the disk is full") },
		"Redis has lost 2 ":  func(r *run) { r.update.Frames = 2 },
		"Redis has lost the": func(r *run) { must(r.t, r.c.SetHistory(r.t.Context(), source, 0)) },
		"no longer reads":    func(r *run) { must(r.t, r.c.CloseSourceAsOf(r.t.Context(), "g", source, maxStay)) },
		"another program writes": func(r *run) {
			for n := range 257 {
				write(r.t, r.c, source, n)
			}
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			_, c := single(t)
			consume(t, c, "g", "A", 10, source)
			r := beginRun(t, c, awaiting("r1", "g"))

			cause(r)
			if got := r.close(); !got.Failed || !strings.Contains(got.Error, reason) {
				t.Errorf("got %+v, want a failure that says %q", got, reason)
			}
		})
	}
}

func TestRunOfSilentWriterFailsOnceItsAgentHasReported(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	beginRun(t, c, groupstore.RunUpdate{ID: "r1", Agent: "n1"})
	ageHeartbeat(t, rdb, 10*time.Second)

	must(t, c.ReportSilence(t.Context(), "n2"))
	must(t, c.TendRuns(t.Context(), true))
	wantRunning(t, c, "after the report of another agent", true)

	must(t, c.ReportSilence(t.Context(), "n1"))
	must(t, c.TendRuns(t.Context(), true))
	wantRunning(t, c, "after the report of its agent", false)
}

func TestRunFailsIfItsAgentIsSilentToo(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	beginRun(t, c, groupstore.RunUpdate{ID: "r1", Agent: "n1"})

	ageHeartbeat(t, rdb, 70*time.Second)
	must(t, c.TendRuns(t.Context(), true))
	wantRunning(t, c, "after 70 s", false)
}

func TestRunExcludesAnotherUntilItsWriterIsSilent(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	beginRun(t, c, groupstore.RunUpdate{ID: "r1", Agent: "n1"})

	ageHeartbeat(t, rdb, -time.Hour) // so that a slow machine does not look like silence
	_, _, err := c.UpdateRunAfter(t.Context(), source, groupstore.RunUpdate{ID: "r2"}, groupstore.Progress{})
	wantError(t, "a second run", err, wire.ErrConflict)

	ageHeartbeat(t, rdb, time.Hour+10*time.Second)
	beginRun(t, c, groupstore.RunUpdate{ID: "r2"})
}

func TestRunsShareHalfOfTheFreeMemory(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	const limit = 1 << 30
	must(t, rdb.ConfigSet(t.Context(), "maxmemory", strconv.Itoa(limit)).Err())

	var shares []int64
	for _, s := range []wire.SourceID{"a", "b", "c"} {
		got, _, err := c.UpdateRunAfter(t.Context(), s, groupstore.RunUpdate{ID: "r1", Begin: true}, groupstore.Progress{})
		must(t, err)
		shares = append(shares, got.Share)
	}
	if shares[0] != limit/4 || slices.Min(shares) < 1 || shares[0]+shares[1]+shares[2] > limit/2 {
		t.Errorf("got the shares %v, want a quarter of %d for the first, and at most half for all", shares, limit)
	}
}
