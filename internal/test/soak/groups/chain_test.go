package groups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// chain is an origin of its own that begins with three stages and a last group. It takes steps beside the scenario's
// other groups, and suffers the same faults.
type chain struct {
	origin *source
	local  bool
	links  []*link // each stage before its readers
	// sources has the origin, and the name to which each group so far would forward.
	sources []wire.SourceID

	withoutData     bool // the stages change no named data
	damaged         bool // a fault may have destroyed frames and counts
	mayRestart      bool // there was another cause for a restart
	joinedAfterMove bool // a group has begun while frames may have waited on a former cluster
}

// link is a group of a chain, with its only consumer.
type link struct {
	*consumer
	gaps
	reads, writes wire.SourceID
	stage         *link // nil for the first group
	// owed has the frames that were written or forwarded to the group and are not finished, in that order.
	owed []*hop
}

// hop is a frame on its way through one link.
type hop struct {
	number  int
	meta    map[string]any     // what the stages so far have added
	data    map[string][]byte  // the same for named data
	id      string             // set while the consumer holds the frame
	got     wire.ConsumedFrame // of its last delivery
	crashes int
	// doubtful is set once a fault may have destroyed the frame.
	doubtful bool
}

// chainSteps are the steps that keep the shape of a chain.
var chainSteps = append([]step{{1, chainChange((*scenario).moveChain)}}, chainWork...)

var chainWork = []step{
	{3, chainStep(func(s *scenario, _ *link) { s.ingestInChain() })},
	{12, chainStep(func(s *scenario, l *link) {
		s.takeInChain(l)
		s.finishInChain(l, pick(s, forwarded, forwarded, forwarded, forwardedTwice, onlyAcknowledged, kept))
	})},
	{2, chainStep((*scenario).restartInChain)},
}

// chainStep returns a step on a link, preferably one with work. A local origin has none while its agent is down.
func chainStep(act func(*scenario, *link)) func(*scenario) bool {
	return func(s *scenario) bool {
		if s.chain == nil || s.chain.local && !s.nodes[0].Running() {
			return false
		}
		l, busy := pickIf(s, s.chain.links, func(l *link) bool { return len(l.owed) > 0 })
		if !busy {
			l = s.chain.links[0]
			s.ingestInChain()
		}
		act(s, l)
		return true
	}
}

// startChain starts the consumers of a chain, the last one first.
func (s *scenario) startChain() {
	s.t.Helper()
	origin := &source{id: wire.SourceID("chain-" + s.prefix + "0"), on: map[wire.NodeTag]wire.ClusterName{}, used: map[wire.ClusterName]bool{}, local: s.oneIn(2) && s.pinned == nil, allSizes: true}
	s.chain = &chain{origin: origin, local: origin.local, sources: []wire.SourceID{origin.id}}
	s.mapTo(origin, pick(s, replicated, single))
	s.catchUp()
	var last *link
	for i, size := range []string{small, large, small, large} {
		last = s.newLink(last, size, i < 3)
	}
	for _, l := range slices.Backward(s.chain.links) {
		s.startLink(l)
	}
}

func (s *scenario) connectInChain(l *link) {
	s.t.Helper()
	l.conn, l.hello.Consumer, l.hello.Resumed, l.hello.Held = nil, fmt.Sprintf("%016x", s.rand.Uint64()), false, nil
	s.must(l.connect(pick(s, s.running()...)))
}

// resumeInChain connects a consumer again, with the frames that it holds.
func (s *scenario) resumeInChain(l *link, at *node) {
	s.t.Helper()
	s.logf("%v moves to %s", l, at.Name)
	l.held = nil
	for _, h := range l.owed {
		if h.id != "" {
			l.held = append(l.held, &delivery{id: h.id})
		}
	}
	s.must(l.connect(at))
}

// restartInChain lets a consumer crash, unless that would fail a frame, and starts another.
func (s *scenario) restartInChain(l *link) {
	s.t.Helper()
	if slices.ContainsFunc(l.owed, func(h *hop) bool { return h.id != "" && h.crashes == maxDeliveries-1 }) {
		s.must(l.send(wire.ConsumeRequest{Nack: []string{wire.AllFrames}, Unused: true}))
	}
	s.logf("%v ends", l)
	l.conn.Close()
	s.waitGone(l.consumer)
	for _, h := range l.owed {
		if h.id != "" {
			h.id, h.crashes = "", min(h.crashes+1, maxDeliveries-1)
		}
	}
	s.connectInChain(l)
}

// evacuateChain moves the chain's consumers away from an agent. late reports whether one may have expired.
func (s *scenario) evacuateChain(n *node, late func() bool) {
	s.t.Helper()
	if s.chain == nil {
		return
	}
	for _, l := range s.chain.links {
		if to, _ := pickIf(s, s.running(), func(other *node) bool { return other != n }); l.node == n {
			if s.resumeInChain(l, to); late() {
				s.restartInChain(l)
			}
		}
	}
	if s.chain.local && n == s.nodes[0] && !n.Running() {
		s.chain.doubt(s.chain.origin.on[near])
	}
}

// doubt records that the chain's frames on a cluster may be gone. c may be nil.
func (c *chain) doubt(name wire.ClusterName) {
	if c == nil || !c.origin.used[name] {
		return
	}
	c.damaged = true
	for _, l := range c.links {
		l.owesRestart = false
		for _, h := range l.owed {
			h.doubtful = true
		}
	}
}

func (s *scenario) moveChain() bool {
	origin := s.chain.origin
	if origin.on[near] == "" {
		return false
	}
	to := map[wire.ClusterName]wire.ClusterName{replicated: single, single: replicated}[origin.on[near]]
	s.logf("move %s to %s", origin.id, to)
	_, err := s.api().UpdateMapping(s.t.Context(), origin.id, near, wire.UpdateMapping{Cluster: to})
	s.must(err)
	origin.on[near], origin.used[to] = to, true
	return true
}

func (s *scenario) ingestInChain() {
	s.t.Helper()
	origin, first := s.chain.origin, s.chain.links[0]
	before, at := len(origin.frames), pick(s, s.running()...)
	if s.chain.local {
		at = s.nodes[0]
	}
	s.ingest(origin, at, ingest.Master)
	s.waitSpool(at) // a slow write is answered from there
	for n := before; n < len(origin.frames); n++ {
		s.chain.owe(first, &hop{number: n, meta: map[string]any{}})
	}
}

// takeInChain asks for frames, and checks that they are the next ones that the group is owed.
func (s *scenario) takeInChain(l *link) {
	s.t.Helper()
	got, err := l.request(wire.ConsumeRequest{Take: 3, Wait: 20})
	s.must(err)
	for _, f := range got {
		s.logf("%v takes %s: dropped %d, dropped_before %d, restarted %v", l, f.Key, f.Dropped, f.DroppedBefore, f.Restarted)
		if c := s.chain; f.Restarted && !c.damaged && !c.mayRestart && !c.joinedAfterMove {
			s.t.Fatalf("%v: %s has restarted, but nothing was destroyed", l, f.Key)
		}
		if err := l.accept(s.chain.origin, f); err != nil {
			s.t.Fatalf("%v: %s: %v", l, f.Key, err)
		}
	}
}

func (l *link) accept(origin *source, got received) error {
	key, size, _ := wire.ParseDataKey(got.Key)
	at := slices.IndexFunc(l.owed, func(h *hop) bool { return h.number == int(key.Number) })
	if at < 0 || got.Source != l.reads || size != l.hello.Size || l.owed[at].id != "" {
		return errors.New("it is not owed to the group, or comes a second time")
	}
	for _, earlier := range l.owed[:at] {
		if earlier.id == "" && !earlier.doubtful && earlier.crashes == 0 {
			return fmt.Errorf("it comes before frame %d", earlier.number)
		}
	}
	h := l.owed[at]
	var meta map[string]any
	json.Unmarshal(got.Meta, &meta)
	for name, want := range h.meta {
		if meta[name] != want {
			return fmt.Errorf("it has the meta %s, want %s %v", got.Meta, name, want)
		}
	}
	if want := origin.frames[h.number].sizes[size]; string(got.data) != string(want) {
		return fmt.Errorf("it has the data %q, want %q", got.data, want)
	}
	h.id, h.got = got.ID, got.ConsumedFrame
	return l.checkData(h)
}

// ending is what a stage does with its frames.
type ending int

const (
	forwarded      ending = iota
	forwardedTwice        // the first answer is lost with the connection
	onlyAcknowledged
	kept
)

// finishInChain ends the frames that a consumer holds, in order.
func (s *scenario) finishInChain(l *link, how ending) {
	s.t.Helper()
	for _, h := range slices.Clone(l.owed) {
		if h.id == "" || how == kept {
			continue
		}
		r := wire.ConsumeRequest{Ack: []string{h.id}}
		if l.hello.Forward && how != onlyAcknowledged {
			h.meta[string(l.group.name)], h.meta["origin"] = h.id, string(s.chain.origin.id)
			r = wire.ConsumeRequest{Forward: &wire.Forward{ID: h.id, Meta: fmt.Appendf(nil, `{%q: %q}`, l.group.name, h.id)}}
			r.Forward.Data, h.data = s.changeData(h)
			for _, reader := range s.chain.readersOf(l) {
				s.chain.owe(reader, &hop{number: h.number, meta: maps.Clone(h.meta), data: h.data, doubtful: h.doubtful})
			}
		}
		s.chain.passGaps(l, h, r.Forward != nil)
		s.logf("%v finishes frame %d; forwarded: %v", l, h.number, r.Forward != nil)
		if how == forwardedTwice {
			s.must(l.send(r))
			s.resumeInChain(l, pick(s, s.running()...))
		}
		_, err := l.request(r)
		s.must(err)
		s.waitFinished(l, h)
		l.owed = slices.DeleteFunc(l.owed, func(other *hop) bool { return other == h })
	}
}

// waitFinished waits until Redis knows of a frame's end. An agent does not wait for a slow cluster, and the
// frame would come again if the next step closed the connection.
func (s *scenario) waitFinished(l *link, h *hop) {
	s.t.Helper()
	mark := strings.TrimPrefix(h.id, string(l.reads)+"-")
	for name := range s.chain.origin.used {
		if name == s.dead {
			continue
		}

		s.onMaster(name, h.id+" is finished", func(ctx context.Context, rdb *redis.Client) error {
			held, err := rdb.HExists(ctx, "framedb:held:"+l.hello.Consumer, mark).Result()
			if held {
				return errors.New("it is pending")
			}
			return err
		})
	}
}

// drainChain lets new frames pass all stages behind the others.
func (s *scenario) drainChain() {
	s.t.Helper()
	s.ingestInChain()
	for _, l := range s.chain.links {
		testkit.Until(s.t, l.String()+" has all its frames", func() error {
			s.finishInChain(l, forwarded)
			s.takeInChain(l)
			if at := slices.IndexFunc(l.owed, func(h *hop) bool { return !h.doubtful || h.id != "" }); at >= 0 {
				return fmt.Errorf("frame %d is missing", l.owed[at].number)
			}
			return nil
		})
	}
}

// reportInterval is the time between the frames that are written to fetch a late report.
const reportInterval = 300 * time.Millisecond

// finishChain drains the chain, and checks what its groups were told and that nothing is left.
func (s *scenario) finishChain() {
	s.t.Helper()
	s.must(testkit.TryEvery(reportInterval, testkit.PollTimeout, func() error {
		s.drainChain()
		err := s.chain.checkGaps()

		// A report that stayed on a former cluster follows after a minute, or with the next move.
		if err != nil && (s.moveChain() || s.moveChainToOtherTag()) {
			s.catchUp()
		}
		return err
	}))

	for _, l := range slices.Backward(s.chain.links) {
		s.removeLink(l)
	}
	for tag := range s.chain.origin.on {
		s.unmap(s.chain.origin, tag)
	}
	for name := range s.chain.origin.used {
		s.onMaster(name, "no frame of the chain is left", func(ctx context.Context, rdb *redis.Client) error {
			s.forgetChain(name)
			keys, err := frameKeys(ctx, rdb, s.chain.origin)
			if err == nil && len(keys) > 0 {
				err = fmt.Errorf("keys %q", keys)
			}
			return err
		})
	}
	if s.chain.local {
		s.checkSharedMemory()
	}
}

// checkSharedMemory waits until the owner of the near tag keeps no pixels.
func (s *scenario) checkSharedMemory() {
	s.t.Helper()
	for _, src := range s.sources {
		for name := range src.used {
			s.forget(src, name)
		}
	}
	testkit.Until(s.t, "no shared memory is left", func() error {
		res, err := s.nodes[0].SocketHTTP().Get("http://localhost/metrics")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		text, err := io.ReadAll(res.Body)
		_, rest, _ := strings.Cut(string(text), "\nframedb_shared_memory_local_bytes ")
		if used, _, _ := strings.Cut(rest, "\n"); err == nil && (used != "0" || res.StatusCode != http.StatusOK) {
			err = fmt.Errorf("local frames take %q bytes", used)
		}
		return err
	})
}
