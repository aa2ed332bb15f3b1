package groupstore_test

import (
	"errors"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// planResults gives the group "stage" a setting of results, as of an index.
func planResults(t *testing.T, c *cluster, index uint64, setting string) {
	t.Helper()
	must(t, c.Subscribe(t.Context(), resultsPlan(index, setting)))
}

func resultsPlan(index uint64, setting string) groupstore.Plan {
	subscription := groupstore.Subscription{Group: "stage", Results: setting}
	return groupstore.Plan{
		Index:   index,
		Groups:  map[wire.GroupName]groupstore.GroupPlan{"stage": {KeepLast: 10}},
		Sources: []groupstore.SourcePlan{{Source: source, Stay: stageIndex, Subscriptions: []groupstore.Subscription{subscription}}},
	}
}

func resultsIn(maxMemory int64) string {
	return groupstore.ResultsSetting(stageSource, &wire.RecordedStage{Instance: "archive", Keep: 5}, maxMemory)
}

func drainResults(t *testing.T, c *cluster) (all []groupstore.Finished) {
	t.Helper()
	_, err := c.DrainResults(t.Context(), 100, func(list []groupstore.Finished) error {
		all = list
		return nil
	})
	must(t, err)
	return all
}

func finishFrame(t *testing.T, c *cluster, stage groupstore.Consumer, n int) {
	t.Helper()
	write(t, c, source, n)
	acknowledge(t, c, stage, []groupstore.Mark{wantNext(t, c, stage, uint64(n), 0).Mark})
}

func TestResultsAreLoggedOnceWithoutPixels(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	planResults(t, c, 10, resultsIn(0))
	planResults(t, c, 9, "") // an older plan changes nothing

	asked := resultsPlan(10, "") // nor does that of a consumer
	asked.Asked = true
	must(t, c.Subscribe(t.Context(), asked))

	finishFrame(t, c, stage, 1)
	for _, n := range []int{2, 3} {
		write(t, c, source, n)
		f := groupstore.Forwarding{Mark: wantNext(t, c, stage, uint64(n), 0).Mark, To: stageSource, Index: stageIndex, Format: "jpeg", Meta: []byte(`{"a": 1}`)}
		must(t, c.Forward(t.Context(), stage, f))
		must(t, c.Forward(t.Context(), stage, f))
		acknowledge(t, c, next, []groupstore.Mark{wantNext(t, c, next, uint64(n), 0).Mark})
	}
	if kept := rdb.Keys(t.Context(), "*cam-1*__2__*").Val(); len(kept) > 0 {
		t.Errorf("got the pixels %q of a finished frame, want none", kept)
	}

	full := errors.New("the disk is full")
	if _, err := c.DrainResults(t.Context(), 100, func([]groupstore.Finished) error { return full }); !errors.Is(err, full) {
		t.Fatalf("got %v, want %v", err, full)
	}

	got := drainResults(t, c)
	if len(got) != 3 || len(got[0].Meta) != 0 || string(got[1].Meta) != `{"a": 1}` || got[1].Source != stageSource || got[1].Record.Instance != "archive" {
		t.Errorf("got %+v, want one frame without a meta and two with one", got)
	}

	planResults(t, c, 11, "")
	finishFrame(t, c, stage, 4)
	if left := rdb.Keys(t.Context(), "framedb:results*").Val(); len(left) > 0 {
		t.Errorf("got the keys %q after the recording has ended, want none", left)
	}
}

func TestResultsThatOverflowAreReported(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	stage, _ := withStage(t, c)
	planResults(t, c, 10, resultsIn(80))

	finishFrame(t, c, stage, 1)
	finishFrame(t, c, stage, 2)
	if got := drainResults(t, c); len(got) != 1 || got[0].Overflowed {
		t.Fatalf("got %+v, want the one frame that fits", got)
	}

	finishFrame(t, c, stage, 3)
	if got := drainResults(t, c); len(got) != 1 || !got[0].Overflowed {
		t.Errorf("got %+v, want a frame that reports the loss", got)
	}
}

func TestResultsSurviveTwoRecorders(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	stage, _ := withStage(t, c)
	planResults(t, c, 10, resultsIn(0))
	finishFrame(t, c, stage, 1)

	_, err := c.DrainResults(t.Context(), 100, func([]groupstore.Finished) error {
		drainResults(t, c)
		finishFrame(t, c, stage, 2)
		return nil
	})
	must(t, err)

	if got := drainResults(t, c); len(got) != 1 {
		t.Errorf("got %+v, want the frame that neither recorder has seen", got)
	}
}

func TestResultsThatAreDrainedMakeRoom(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, _ := withStage(t, c)
	planResults(t, c, 10, resultsIn(0))
	finishFrame(t, c, stage, 1)
	finishFrame(t, c, stage, 2)

	more, err := c.DrainResults(t.Context(), 1, func([]groupstore.Finished) error { return nil })
	must(t, err)

	got, _ := rdb.Get(t.Context(), "framedb:results:bytes").Int()
	if want := len(rdb.LIndex(t.Context(), "framedb:results", 0).Val()); got != want || !more {
		t.Errorf("got %d bytes and more = %v, want the %d bytes of the second entry", got, more, want)
	}
}

func TestResultsReportARestart(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, _ := withStage(t, c)
	planResults(t, c, 10, resultsIn(0))
	must(t, rdb.HSet(t.Context(), "framedb:group:stage", "x"+string(source), 1).Err()) // field.restart
	finishFrame(t, c, stage, 1)
	finishFrame(t, c, stage, 2)

	if got := drainResults(t, c); len(got) != 2 || !got[0].Restarted || got[1].Restarted {
		t.Errorf("got %+v, want a restart before the first frame only", got)
	}
}
