package raftstore

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
)

// messageFaults holds the probabilities of faults in Raft's RPCs and in calls to the
// leader.
type messageFaults struct {
	only       string  // the name of the calls that they happen to; empty for all
	dropCall   float64 // it never arrives
	dropAnswer float64 // it is carried out, and the caller does not hear of it
	duplicate  float64 // it arrives once more, up to maxLate later
	delay      float64 // it arrives up to maxLate later

	// lateSnapshot replaces duplicate and delay for snapshots, which are too rare for those.
	lateSnapshot float64
}

// maxLate is above one heartbeat, and below what ends leadership.
const maxLate = 150 * time.Millisecond

// messages injects faults into individual calls.
type messages struct {
	tap  *tap
	done chan struct{} // closed at the end: nothing is late any more

	mu      sync.Mutex
	rand    *rand.Rand    // guarded by mu, as are those below
	faults  messageFaults // in force now
	ended   bool
	working sync.WaitGroup // duplicates under way; added to under mu
	late    atomic.Int64   // how many those are

	snapshots atomic.Int64 // how many were acknowledged
}

func newMessages(r *rand.Rand) *messages {
	return &messages{tap: newTap(), done: make(chan struct{}), rand: r}
}

func (m *messages) set(f messageFaults) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.faults = f
}

// close waits for pending duplicates.
func (m *messages) close() {
	m.mu.Lock()
	m.ended = true
	m.mu.Unlock()
	close(m.done)
	m.working.Wait()
}

// callFaults holds the faults drawn for one call.
type callFaults struct {
	dropCall, dropAnswer  bool
	duplicateAfter, delay time.Duration // 0 for not
}

func (m *messages) draw(method string) callFaults {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.faults.only != "" && m.faults.only != method {
		return callFaults{}
	}
	lateness := func(p float64) time.Duration {
		if m.rand.Float64() >= p {
			return 0
		}
		return 1 + time.Duration(m.rand.Int64N(int64(maxLate)))
	}
	duplicate, delay := m.faults.duplicate, m.faults.delay
	if method == "InstallSnapshot" {
		duplicate, delay = m.faults.lateSnapshot, m.faults.lateSnapshot
	}
	return callFaults{
		m.rand.Float64() < m.faults.dropCall, m.rand.Float64() < m.faults.dropAnswer,
		lateness(duplicate), lateness(delay),
	}
}

// pass makes a call with random faults. again sends a duplicate and discards its reply.
func (m *messages) pass(method string, call func() error, again func()) error {
	f := m.draw(method)
	lost := wire.Errorf(wire.CodeOutcomeUnknown, "%s or its answer was lost", method)
	if f.dropCall {
		return lost
	}
	m.wait(f.delay)
	if f.duplicateAfter > 0 {
		m.after(f.duplicateAfter, again)
	}
	if err := call(); err != nil {
		return err
	}
	if f.dropAnswer {
		return lost
	}
	return nil
}

func (m *messages) wait(d time.Duration) {
	select {
	case <-time.After(d):
	case <-m.done:
	}
}

func (m *messages) after(d time.Duration, call func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended {
		return
	}
	m.late.Add(1)
	m.working.Go(func() {
		defer m.late.Add(-1)
		m.wait(d)
		call()
	})
}

// call is hooks.call.
func (m *messages) call(method string, reply any, call func(any) error) error {
	return m.pass(method, func() error { return call(reply) },
		func() { _ = call(reflect.New(reflect.TypeOf(reply).Elem()).Interface()) })
}

// transport is a node's Raft transport. What it sends goes by tap and is subject
// to messages.
type transport struct {
	*raft.NetworkTransport
	name     wire.NodeName
	messages *messages
}

var _ raft.WithPreVote = (*transport)(nil)

func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.messages.tap.appends(t.name, args)
	copied := *args
	return t.messages.pass("AppendEntries",
		func() error { return t.NetworkTransport.AppendEntries(id, to, args, resp) },
		func() { _ = t.NetworkTransport.AppendEntries(id, to, &copied, new(raft.AppendEntriesResponse)) })
}

func (t *transport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	body, err := io.ReadAll(data)
	if err != nil {
		return err
	}

	copied := *args
	send := func(resp *raft.InstallSnapshotResponse) error {
		err := t.NetworkTransport.InstallSnapshot(id, to, &copied, resp, bytes.NewReader(body))
		if err == nil && resp.Success {
			t.messages.snapshots.Add(1)
		}
		return err
	}

	return t.messages.pass("InstallSnapshot",
		func() error { return send(resp) },
		func() { _ = send(new(raft.InstallSnapshotResponse)) })
}

func (t *transport) RequestVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	copied := *args
	return t.messages.pass("RequestVote",
		func() error { return t.NetworkTransport.RequestVote(id, to, args, resp) },
		func() { _ = t.NetworkTransport.RequestVote(id, to, &copied, new(raft.RequestVoteResponse)) })
}

func (t *transport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	copied := *args
	return t.messages.pass("RequestPreVote",
		func() error { return t.NetworkTransport.RequestPreVote(id, to, args, resp) },
		func() { _ = t.NetworkTransport.RequestPreVote(id, to, &copied, new(raft.RequestPreVoteResponse)) })
}

func (t *transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	copied := *args
	return t.messages.pass("TimeoutNow",
		func() error { return t.NetworkTransport.TimeoutNow(id, to, args, resp) },
		func() { _ = t.NetworkTransport.TimeoutNow(id, to, &copied, new(raft.TimeoutNowResponse)) })
}

// tap records each term's leader and all replicated entries. Every leader with followers
// sends, so tap sees it. An observer would miss a leader that is killed before its term is
// read.
type tap struct {
	mu      sync.Mutex
	leaders map[uint64]wire.NodeName // guarded by mu: by term
	entries map[position]entry       // guarded by mu
	broken  []string                 // guarded by mu
}

// position identifies a log entry. In Raft it also determines all preceding entries.
type position struct{ index, term uint64 }

type entry struct {
	raft.Log
	before uint64 // the term of the entry before
}

func newTap() *tap {
	return &tap{leaders: map[uint64]wire.NodeName{}, entries: map[position]entry{}}
}

func (tp *tap) appends(from wire.NodeName, args *raft.AppendEntriesRequest) {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	if leader, ok := tp.leaders[args.Term]; ok && leader != from {
		tp.broken = append(tp.broken, fmt.Sprintf("%s and %s both led in term %d", leader, from, args.Term))
	}
	tp.leaders[args.Term] = from
	before := args.PrevLogTerm
	for _, l := range args.Entries {
		tp.addLocked(from, entry{*l, before})
		before = l.Term
	}
}

// restoreTap is a node's state machine. It reports a snapshot that takes the state back.
type restoreTap struct {
	fsm
	name wire.NodeName
	tap  *tap
}

func (f restoreTap) Restore(r io.ReadCloser) error {
	before := f.View().Index()
	err := f.fsm.Restore(r)

	if after := f.View().Index(); after < before {
		f.tap.mu.Lock()
		defer f.tap.mu.Unlock()
		f.tap.broken = append(f.tap.broken, fmt.Sprintf("a snapshot took %s back from index %d to %d", f.name, before, after))
	}

	return err
}

// recordEntry notes an entry that is in a node's log.
func (tp *tap) recordEntry(node wire.NodeName, e entry) {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	tp.addLocked(node, e)
}

func (tp *tap) addLocked(node wire.NodeName, e entry) {
	at := position{e.Index, e.Term}
	known, ok := tp.entries[at]
	if ok && (known.Type != e.Type || !bytes.Equal(known.Data, e.Data) || known.before != e.before) {
		tp.broken = append(tp.broken, fmt.Sprintf("entry %+v differs at %s, or what is before it", at, node))
	}
	tp.entries[at] = e
}

// upTo are the entries from the first to that at a position. What is missing is
// empty.
func (tp *tap) upTo(last position) []entry {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	all := make([]entry, last.index)
	for at := last; at.index > 0; {
		e := tp.entries[at]
		all[at.index-1] = e
		at = position{at.index - 1, e.before}
	}
	return all
}

func (tp *tap) violations() []string {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	return slices.Clone(tp.broken)
}

// terms is how many terms had a leader.
func (tp *tap) terms() int {
	tp.mu.Lock()
	defer tp.mu.Unlock()
	return len(tp.leaders)
}
