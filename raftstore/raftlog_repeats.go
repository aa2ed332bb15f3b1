package raftstore

import (
	"fmt"
	"maps"
	"sync"
	"time"
)

const (
	// repeatInterval is how often a lasting failure is logged.
	repeatInterval = 10 * time.Minute
	// repeatGap is the pause after which a failure counts as new. Raft retries sooner than that.
	repeatGap = time.Minute
)

// repeats folds the messages that Raft logs at each attempt to reach a peer. The zero value is
// ready, and safe for concurrent use.
type repeats struct {
	mu     sync.Mutex
	recent map[peerMessage]*repetition // guarded by mu
}

// peerMessage leaves out the error, whose text may have another port number each time.
type peerMessage struct{ peer, message string }

type repetition struct {
	seen, logged time.Time
	folded       int // since it was logged
}

// admit reports whether a message is due, and how many like it were folded since the last one.
// A message that names no peer is always due.
func (r *repeats) admit(message string, args []any, now time.Time) (folded int, due bool) {
	if len(args) < 2 || (args[0] != "peer" && args[0] != "target") {
		return 0, true
	}
	key := peerMessage{fmt.Sprint(args[1]), message}

	r.mu.Lock()
	defer r.mu.Unlock()
	if last := r.recent[key]; last != nil && now.Sub(last.seen) < repeatGap {
		if now.Sub(last.logged) < repeatInterval {
			last.seen = now
			last.folded++
			return 0, false
		}
		folded = last.folded
	}

	maps.DeleteFunc(r.recent, func(_ peerMessage, old *repetition) bool { return now.Sub(old.seen) >= repeatGap })
	if r.recent == nil {
		r.recent = map[peerMessage]*repetition{}
	}
	r.recent[key] = &repetition{seen: now, logged: now}
	return folded, true
}
