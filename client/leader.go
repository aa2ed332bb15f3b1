package client

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// leaderlessAfter is the staleness from which an agent counts as cut off. An election is shorter.
	leaderlessAfter = 4 * time.Second
	// leaderCheckInterval is how often a watch checks its agent, and how soon a search is repeated.
	leaderCheckInterval = 2 * time.Second
	// maxSearched bounds the agents that one search asks.
	maxSearched = 8
	// sessionPath is the cheapest route that reports the staleness. It also checks the token.
	sessionPath = "/v1/session"
)

type consistentKey struct{}

// WithConsistentReads returns a context whose reads of mappings, clusters, instances, nodes and
// other records are linearizable: they include each change that any agent has acknowledged. Such a
// read costs a round trip to the leader, and fails with ErrNoLeader if there is none.
//
// It applies to the methods of [Client], and not to the routes that a [FrameDB] has cached.
func WithConsistentReads(ctx context.Context) context.Context {
	return context.WithValue(ctx, consistentKey{}, true)
}

// freshness is what an answer says about the agent's copy of the replicated state.
type freshness struct {
	leaderless bool
	index      uint64 // 0 if the answer has none
}

func freshnessOf(answer http.Header) freshness {
	staleness, _ := strconv.ParseInt(answer.Get(wire.HeaderStaleness), 10, 64)
	index, _ := strconv.ParseUint(answer.Get(wire.HeaderIndex), 10, 64)
	return freshness{leaderless: staleness >= leaderlessAfter.Milliseconds(), index: index}
}

// tryRead is like try, but repeats a read of the replicated state at another agent if the answer of
// a may be outdated. That answer stands if no agent has a leader. Other calls stay with a.
func (c *Client) tryRead(ctx context.Context, a *agent, r request) ([]byte, error) {
	var seen freshness
	r.freshness = &seen
	body, err := c.try(ctx, a, r, "")
	if !c.detour.isOutdated(seen) {
		return body, err
	}

	other := c.detour.around(ctx, a)
	if other == nil {
		return body, err
	}

	// An agent can hear the leader and still be further behind.
	usualIndex := seen.index
	newer, otherErr := c.try(ctx, other, r, "")
	if seen.leaderless || seen.index < usualIndex || (otherErr != nil && !errors.Is(otherErr, wire.ErrNotFound)) {
		c.detour.forget(other)
		return body, err
	}
	c.detour.noteIndex(seen.index)
	return newer, otherErr
}

// detour finds the agent that serves reads and watches while the usual agent is cut off from the leader.
type detour struct {
	agents *agents

	mu     sync.Mutex
	found  *agent        // guarded by mu, as are those below
	index  uint64        // of the last answer from a found agent
	search chan struct{} // closed when the search ends; nil without one
	missed time.Time     // when a search last found no agent
}

// isOutdated also covers an agent that has its leader back, but has not caught up with what the client has read.
func (d *detour) isOutdated(answer freshness) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return answer.leaderless || (answer.index > 0 && answer.index < d.index)
}

func (d *detour) noteIndex(index uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.index = index
}

func (d *detour) forget(failed *agent) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.found == failed {
		d.found = nil
	}
}

// around returns another agent than cutOff that has a leader, or nil. It waits for a search unless the
// last one has just failed, so a program that is cut off together with its agent keeps its pace.
func (d *detour) around(ctx context.Context, cutOff *agent) *agent {
	d.forget(cutOff)

	d.mu.Lock()
	sinceMiss := time.Since(d.missed)
	if d.found == nil && d.search == nil && sinceMiss >= leaderCheckInterval {
		d.search = make(chan struct{})
		go d.runSearch(cutOff)
	}
	d.mu.Unlock()

	if sinceMiss >= 3*leaderCheckInterval {
		d.awaitSearch(ctx)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	return d.found
}

// awaitSearch waits for at most contactTimeout.
func (d *detour) awaitSearch(ctx context.Context) {
	d.mu.Lock()
	search := d.search
	d.mu.Unlock()

	if search != nil {
		select {
		case <-search:
		case <-ctx.Done():
		}
	}
}

func (d *detour) runSearch(cutOff *agent) {
	ctx, cancel := context.WithTimeout(context.Background(), contactTimeout)
	defer cancel()

	var found *agent
	var first sync.Once
	var probes sync.WaitGroup
	for _, candidate := range d.agents.sampleOthers(ctx, cutOff) {
		probes.Go(func() {
			if seen, answered := candidate.freshness(ctx); answered && !seen.leaderless {
				first.Do(func() { found = candidate })
				cancel()
			}
		})
	}
	probes.Wait()

	d.mu.Lock()
	defer d.mu.Unlock()
	close(d.search)
	d.found, d.search = found, nil
	if found == nil {
		d.missed = time.Now()
	}
}

// awaitBetter waits until a has no leader and another agent has one. It returns that agent, or nil when ctx ends.
func (d *detour) awaitBetter(ctx context.Context, a *agent) *agent {
	for retry.Sleep(ctx, leaderCheckInterval) {
		if len(d.agents.sampleOthers(ctx, a)) == 0 {
			continue
		}
		if seen, _ := a.freshness(ctx); !seen.leaderless {
			continue
		}

		if other := d.around(ctx, a); other != nil {
			return other
		}
	}
	return nil
}

// sampleOthers returns up to maxSearched addresses of other agents. It ignores their rank, which
// comes from the member list of an agent that may be cut off.
func (a *agents) sampleOthers(ctx context.Context, than *agent) []*agent {
	if a.lock(ctx) != nil {
		return nil
	}
	defer a.unlock()

	others := slices.DeleteFunc(slices.Concat(a.configured, a.members), than.sameNode)
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return others[:min(len(others), maxSearched)]
}

// freshness asks the agent. answered is false unless the agent serves this client.
func (ag *agent) freshness(ctx context.Context) (_ freshness, answered bool) {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()

	res, err := ag.get(ctx, sessionPath)
	if err != nil {
		return freshness{}, false
	}
	defer res.Body.Close()
	io.Copy(io.Discard, io.LimitReader(res.Body, maxErrorBody)) // allows reuse of the connection

	return freshnessOf(res.Header), res.StatusCode == http.StatusOK && res.Header.Get(wire.HeaderStaleness) != ""
}
