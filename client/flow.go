package client

import (
	"sync"
	"time"
)

// leastRate is the slowest upload that an agent accepts, in bytes per second.
const leastRate = 64 << 10

// flow says whether the bytes of one transfer are moving, which counts as an answer of its agent.
// In a tunnel such as kubectl port-forward, a probe waits behind those bytes. A nil flow never moves.
type flow struct {
	// longest limits how long bytes that were sent may be on their way.
	longest time.Duration

	mu    sync.Mutex
	sent  int64     // guarded by mu
	until time.Time // guarded by mu
}

// noteSent allows for the buffers on the way, which take bytes in bursts and still hold them after the last.
func (f *flow) noteSent(n int) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.sent += int64(n)
	f.until = time.Now().Add(min(time.Duration(f.sent/leastRate)*time.Second+contactTimeout, f.longest))
}

func (f *flow) noteReceived() {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.until = time.Now().Add(contactTimeout)
}

func (f *flow) isMoving() bool {
	if f == nil {
		return false
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().Before(f.until)
}
