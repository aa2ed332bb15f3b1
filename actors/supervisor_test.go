package actors

import (
	"log/slog"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/internal/lib/crashlog"
	"github.com/framedb/framedb/raftstore/state"
)

func TestSupervisorBacksOff(t *testing.T) {
	t.Parallel()
	cfg := Restarts{First: time.Second, Longest: 5 * time.Second, Limit: 4, Window: time.Minute, Pause: time.Hour}
	s := newSupervisor(cfg, nil, slog.New(slog.DiscardHandler))
	pid, at := actor.NewPID("here", "$1/x@1"), time.Now()
	for i, want := range []time.Duration{1, 2, 4, 5} {
		_, pause, long := s.recordCrash(pid, at)
		if want *= time.Second; pause < want || pause > want+want/10+1 || long {
			t.Errorf("pause %d is %s, want %s and at most a tenth more", i+1, pause, want)
		}
	}
	if n, pause, long := s.recordCrash(pid, at); n != 5 || pause != time.Hour || !long {
		t.Errorf("crash %d pauses %s", n, pause)
	}
	if n, _, long := s.recordCrash(pid, at); n != 1 || long {
		t.Errorf("after the long pause it is crash %d", n)
	}
	if n, _, _ := s.recordCrash(pid, at.Add(2*time.Minute)); n != 1 {
		t.Errorf("a crash long after the others is the %d.", n)
	}
}

func TestActorNamesIdentifyPartAndItem(t *testing.T) {
	t.Parallel()
	for id, want := range map[string]string{
		"$1": "",
		"$1/ingest@$2/" + task.Name(crashlog.Ingest, state.Item{Storage: "a.b"}) + "$3": `persistent instance "a.b" ingest`,
		"$1/" + actorName(state.Item{Cluster: "alpha"}, 7):                              `cluster "alpha" instance`,
		"$1/" + actorName(state.Item{Cluster: "a-b"}, 7) + "/keeper@$12":                `cluster "a-b" keeper`,
		"$1/" + actorName(state.Item{Storage: "alpha"}, 7):                              `persistent instance "alpha" storage`,
		"$1/" + actorName(state.Item{Storage: "disk"}, 17) + "/sweeper@$1":              `persistent instance "disk" sweeper`,
	} {
		part, item := task.Identify(actor.NewPID("here", id))
		ok := item != state.Item{}
		if got := item.String() + " " + string(part); ok != (want != "") || ok && got != want {
			t.Errorf("%s is of %q (%v), want %q", id, got, ok, want)
		}
	}
}
