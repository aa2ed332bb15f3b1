package raftstore

import (
	"testing"
	"time"
)

func TestLagIsTheAgeOfAMissingEntry(t *testing.T) {
	l, now := newLags(3*time.Second), time.Now()
	for second := range uint64(16) {
		now = now.Add(time.Second)
		applied := 100 + second

		l.record("busy", applied-1, applied, now)
		l.record("idle", 100, 100, now)
		l.record("stuck", 99, applied, now)
		l.record("just stuck", min(applied, 110), applied, now)
		if second < 12 {
			l.record("dead", 99, applied, now)
		}
		if second == 0 || second > 12 {
			l.record("returned", 99, applied, now)
		}
	}

	if got := l.above(maxLag, now); len(got) != 1 || got["stuck"] != 15*time.Second {
		t.Errorf("got %v, want only stuck, for 15 s", got)
	}
}
