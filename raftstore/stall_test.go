package raftstore

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledLeaderIsReplacedOnlyIfTheOthersCanElect(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 3)
	var hangs, isWaiting atomic.Bool
	thawed := make(chan struct{})
	defer close(thawed)

	f.change = func(c *Config) {
		c.Expect = 3
		c.hooks.write = func(write func() error) error {
			if c.Node == "n1" && hangs.Load() {
				isWaiting.Store(true)
				<-thawed
			}
			return write()
		}
	}
	f.startAll(names(3)...)
	f.ready(names(3)...)
	f.waitForVoters(names(3)...)
	f.makeLeader("n1")

	hung := f.store("n1")
	hangs.Store(true)
	for _, name := range names(3) {
		go f.store(name).raft.Barrier(0) // a busy machine may have caused an election
	}
	f.waitFor("a write of n1 hangs", isWaiting.Load)
	hung.logs.writes.since.Store(new(time.Now().Add(-stallAfter)))

	f.waitFor("another voter leads", func() bool { return f.store("n2").isLeader() || f.store("n3").isLeader() })

	// Without any leader, the last healthy node would stop its cameras.
	for _, alive := range []bool{false, true} {
		f.gossip.set(Peer{Name: "n3", Addr: f.store("n3").Addr(), Alive: alive})
		if got := hung.isStalled(); got != alive {
			t.Errorf("got silent %t while n3 is alive: %t, want the same", got, alive)
		}
	}
}

func TestWriteTimerTakesNoSlowOrIdleDiskForHung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w writeTimer
		want := func(after time.Duration, hung bool, disk string) {
			t.Helper()
			<-time.After(after)
			if got := w.hasWaited(stallAfter); got != hung {
				t.Errorf("got hung %t for %s, want %t", got, disk, hung)
			}
		}

		w.begin()()
		want(time.Hour, false, "an idle disk")

		endFirst := w.begin()
		want(stallAfter-time.Second, false, "a slow write")

		w.begin()
		want(time.Second, true, "an overdue write with another behind it")

		endFirst()
		want(stallAfter-time.Second, false, "a disk that has finished a write")
	})
}
