package raftstore

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/peer"
)

// checkTimeout bounds the check of one key's history.
const checkTimeout = 3 * time.Minute

// register is one mapping as a sequential object: its state is rowOf, the input
// and output of a step are the same op.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(before, _, output any) (bool, any) {
		o := output.(op)
		after, result, code := o.step(before.(string))
		switch o.outcome {
		case wasDone:
			return code == "" && result == o.row, after
		case wasRefused:
			return string(code) == o.row, after
		}
		return true, after // the outcome is unknown
	},
	DescribeOperation: func(_, output any) string { return output.(op).String() },
}

// step is the row after the op, its result, and the code it is refused with.
func (o op) step(row string) (after, result string, code wire.Code) {
	cluster, value, exists := strings.Cut(row, "/")
	switch {
	case o.kind == "read":
		return row, row, ""
	case o.kind == "create" && exists:
		return row, "", wire.CodeAlreadyExists
	case o.kind != "create" && !exists:
		return row, "", wire.CodeNotFound
	case o.kind == "remove":
		return "", row, ""
	}
	if o.kind != "metadata" {
		cluster = string(o.to)
	}
	if o.kind != "reassign" {
		value = o.value
	}
	after = cluster + "/" + value
	return after, after, ""
}

// history returns the operations on one key. One with an unknown outcome may take effect
// at any later time.
func history(ops []op, key wire.SourceID) (h []porcupine.Operation) {
	for _, o := range ops {
		if o.key != key || o.outcome == wasUndone {
			continue
		}
		end := o.end.Nanoseconds()
		if o.outcome == wasUnknown {
			end = math.MaxInt64
		}
		h = append(h, porcupine.Operation{ClientId: o.client, Input: o, Call: o.call.Nanoseconds(), Output: o, Return: end})
	}
	return h
}

// isLinearizable checks each key, and returns the history of one that is not.
func isLinearizable(t *testing.T, ops []op) (wrong []porcupine.Operation) {
	t.Helper()
	counts := map[outcome]int{}
	for _, o := range ops {
		counts[o.outcome]++
	}
	t.Logf("operations by outcome: %v", counts)
	for i := range keys {
		h := history(ops, wire.SourceID(fmt.Sprint("s", i)))
		switch porcupine.CheckOperationsTimeout(register, h, checkTimeout) {
		case porcupine.Illegal:
			return h
		case porcupine.Unknown:
			t.Fatalf("the history of %d operations on s%d could not be checked within %v", len(h), i, checkTimeout)
		}
	}
	return nil
}

// formatHistory formats a history, sorted by completion time.
func formatHistory(h []porcupine.Operation) string {
	slices.SortFunc(h, func(a, b porcupine.Operation) int { return int(a.Return>>1 - b.Return>>1) })
	var b strings.Builder
	for _, o := range h {
		fmt.Fprintln(&b, o.Output)
	}
	return b.String()
}

// finish stops the clients, heals the cluster and checks all.
func (cl *clients) finish(watches ...*watch) {
	cl.chaos.t.Helper()
	cl.stop()
	if wrong := isLinearizable(cl.chaos.t, cl.ops); wrong != nil {
		cl.chaos.t.Errorf("not linearizable:\n%s", formatHistory(wrong))
	}
	cl.chaos.check(cl.requests, watches...)
}

// linearizableClients is how many clients a run has.
const linearizableClients = 10

func TestHistoriesAreLinearizable(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	faults := map[string]func(*chaos){
		"the leader is killed": func(c *chaos) {
			leader := c.leader()
			leader.kill()
			c.pass(3 * time.Second)
			leader.start()
		},
		"the leader is stopped": func(c *chaos) {
			leader := c.leader()
			leader.hold()
			c.pass(4 * time.Second)
			leader.release()
		},
		"the leader is cut off": func(c *chaos) {
			c.net.Isolate(string(c.leader().name))
			c.pass(4 * time.Second)
			c.net.Heal()
		},
		"the leader hears nothing": func(c *chaos) {
			leader := c.leader()
			for _, n := range c.followers() {
				c.net.Cut(string(n.name), string(leader.name))
			}
			c.pass(4 * time.Second)
			c.net.Heal()
		},
		"the leader is not heard": func(c *chaos) {
			leader := c.leader()
			for _, n := range c.followers() {
				c.net.Cut(string(leader.name), string(n.name))
			}
			c.pass(4 * time.Second)
			c.net.Heal()
		},
		"the leader is replaced": func(c *chaos) { c.replace(c.leader()) },
		"a follower is replaced": func(c *chaos) { c.replace(c.followers()[0]) },
		"clocks jump": func(c *chaos) {
			c.messages.set(messageFaults{dropAnswer: 0.1}) // retries are still deduplicated
			for i, n := range c.all() {
				n.skew.Store(int64([]time.Duration{time.Hour, -time.Hour, 24 * time.Hour}[i%3]))
				c.pass(time.Second)
			}
		},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newChaos(t, 3, false)
			w, roving := c.work(linearizableClients), c.rovingWatch()
			w.loaded()
			fault(c)
			c.pass(2 * time.Second)
			w.finish(roving)
		})
	}
}

// The checker must catch faulty reads that trust a deposed leader.
func TestCheckerDetectsStaleLeaderReads(t *testing.T) {
	t.Parallel()
	for name, read := range map[string]struct {
		catchUp func(*Store, context.Context) error
		caught  bool
	}{
		"local":                 {func(*Store, context.Context) error { return nil }, true},
		"of who says it leads":  {checkLeads, true},
		"of whom Raft confirms": {func(s *Store, _ context.Context) error { return s.raft.VerifyLeader().Error() }, true},
		"linearizable":          {(*Store).CatchUp, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// On a busy machine the old leader often notices too early, so the scenario is retried. A
			// faulty read must be caught once, and a correct read never.
			done := false
			for deadline := time.Now().Add(2 * time.Minute); !done; {
				if time.Now().After(deadline) {
					t.Fatal("the leader always noticed in time that it was deposed")
				}
				t.Run("try", func(t *testing.T) {
					ops, staged := readOfDeposed(t, read.catchUp)
					caught := isLinearizable(t, ops) != nil
					if caught && !read.caught {
						t.Errorf("caught:\n%s", formatHistory(history(ops, "s0")))
					}
					done = staged && caught == read.caught || t.Failed()
				})
			}
		})
	}
}

func checkLeads(s *Store, ctx context.Context) error {
	if !s.isLeader() {
		return errDown
	}
	return s.WaitForIndex(ctx, s.View().Index())
}

// readOfDeposed produces a history that ends with a read at the old leader, after a new
// leader has written. During the read, the old leader receives a delayed reply to an
// earlier heartbeat.
func readOfDeposed(t *testing.T, catchUp func(*Store, context.Context) error) (ops []op, staged bool) {
	t.Helper()
	c := newChaos(t, 3, false)
	w := c.clients()
	w.catchUp = catchUp
	old, followers := c.leader(), c.followers()
	elected, third := followers[0], followers[1]
	if w.attempt(old, op{id: "before", kind: "create", to: "a", value: "1"}) != nil {
		return nil, false
	}
	for _, n := range followers {
		if n.store().CatchUp(c.ctx) != nil {
			return nil, false
		}
		c.net.Cut(string(n.name), string(old.name))
	}
	c.pass(heartbeatTimeout / 5) // a heartbeat is under way, the lease is not over
	if standForElection(old, third, elected) != nil {
		return nil, false
	}
	c.until("the other one leads, or the old one notices", func() bool { return elected.store().isLeader() || !old.store().isLeader() })
	if w.attempt(elected, op{id: "after", kind: "metadata", value: "2"}) != nil || !old.store().isLeader() {
		return nil, false
	}
	heal := time.AfterFunc(20*time.Millisecond, func() {
		c.net.HealHost(string(old.name))
		c.net.Cut(string(elected.name), string(old.name))
	})
	defer heal.Stop()
	_ = w.attempt(old, op{kind: "read"})
	return w.ops, true
}

// standForElection has the elected follower stand for election at once, as a leader
// does that hands over.
func standForElection(old, by, elected *node) error {
	here := by.store().transport
	req := raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(old.name), Addr: []byte(peer.Address(old.name, old.peer().Addr)),
	}}
	to := peer.Address(elected.name, elected.peer().Addr)
	return here.TimeoutNow(raft.ServerID(elected.name), to, &req, new(raft.TimeoutNowResponse))
}

// attempt is one try of an operation on s0 at one node. It returns what became of
// it.
func (cl *clients) attempt(at *node, o op) error {
	o.key, o.outcome, o.tries, o.call = "s0", wasUndone, 1, time.Since(cl.start)
	notified := request{id: o.id}
	var err error
	if o.kind == "read" {
		err = cl.read(cl.chaos.ctx, at, &o)
	} else {
		err = cl.write(cl.chaos.ctx, at, o, &notified)
	}
	cl.record(o, notified)
	return err
}
