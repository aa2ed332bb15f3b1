package actors_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/raftstore/state"
)

func TestRemovalThatStandsStillIsAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newFaultyDriver()
		fx := newFixture(t, d).start()
		defer fx.stop()
		fx.store.must(t, state.CreateStorage{ID: "corpus", Spec: onDisk()})
		fx.create("alpha", spec(1))
		<-time.After(10 * time.Second)

		d.removesWith(errors.New("a disk that is broken"))
		fx.store.must(t, state.RemoveStorage{ID: "corpus"}, state.RemoveCluster{Name: "alpha"})
		<-time.After(4 * time.Minute)
		if got := fx.Degraded(); len(got) != 0 {
			t.Errorf("got %q, want no problem yet", got)
		}

		<-time.After(2 * time.Minute)
		got := fx.Degraded()
		if len(got) != 2 || strings.Count(strings.Join(got, " "), "a disk that is broken") != 2 {
			t.Errorf("got %q, want both removals with their cause", got)
		}

		d.removesWith(nil)
		<-time.After(10 * time.Second)
		if got := fx.Degraded(); len(got) != 0 {
			t.Errorf("got %q, want no problem after the removals", got)
		}
	})
}
