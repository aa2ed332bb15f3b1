package ingest

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// The commands of back-pressure on a source's routing channel.
const (
	bpOn        = wire.CommandWaitOnTag // with a bpPayload
	bpOff       = wire.CommandGoOnOnTag // with a bpPayload
	bpSourceOn  = wire.CommandWait
	bpSourceOff = wire.CommandGoOn
)

// bpPayload names the node tag that a message applies to. The field cluster_name is
// ignored, because a source has one cluster per tag. Agents do not send that field either,
// because writers of the first FrameDB compare it with an inverted condition.
type bpPayload struct {
	NodeTag wire.NodeTag `json:"nodeTag,omitempty"`
	// Agent names the sender if the sender is an agent. Agents ignore each other's messages,
	// because each agent observes the instance itself. Two agents could otherwise pause each
	// other forever.
	Agent wire.NodeName `json:"agent,omitempty"`
}

const (
	routingPattern = "*__routing_updates"
	routingSuffix  = "__routing_updates"
	// repeatAfter is the interval at which bp_on is repeated for writers that subscribed
	// later.
	repeatAfter = 30 * time.Second
	// publishTimeout bounds one publication.
	publishTimeout = time.Second
	// highWatermark is the fraction of the spool limit above which writers are paused, even if the
	// destination is healthy.
	highWatermark = 0.5
)

// pressure sends back-pressure messages and obeys those of other programs.
type pressure struct {
	service *Service

	mu         sync.Mutex
	waiting    map[pauseKey]bool  // guarded by mu: paused by received messages
	subscribed map[Messenger]bool // guarded by mu: active subscriptions

	sent map[pauseKey]time.Time // used only by run: when each active bp_on was last sent
}

// pauseKey identifies a source on a tag. The empty tag means all tags.
type pauseKey struct {
	source wire.SourceID
	tag    wire.NodeTag
}

func newPressure(s *Service) *pressure {
	return &pressure{service: s, waiting: map[pauseKey]bool{}, subscribed: map[Messenger]bool{}, sent: map[pauseKey]time.Time{}}
}

// paused reports whether a message has paused the source on this tag or on all tags.
func (p *pressure) paused(source wire.SourceID, tag wire.NodeTag) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiting) > 0 && (p.waiting[pauseKey{source, tag}] || p.waiting[pauseKey{source, ""}])
}

// run sends and receives messages until ctx ends.
func (p *pressure) run(ctx context.Context) {
	var subscribers sync.WaitGroup
	defer subscribers.Wait()
	for more := true; more; more = retry.Sleep(ctx, retry.NextTick(maintenanceInterval/4)) {
		for m := range p.messengers() {
			if p.listen(m) {
				subscribers.Go(func() { p.subscribe(ctx, m) })
			}
		}
		p.send(ctx)
	}
}

// listen reports whether m has no subscription yet. If so, the caller must start it.
func (p *pressure) listen(m Messenger) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := !p.subscribed[m]
	p.subscribed[m] = true
	return first
}

// messengers returns the partitions' destinations that implement Messenger.
func (p *pressure) messengers() map[Messenger]bool {
	all := map[Messenger]bool{}
	for _, p := range p.service.allPartitions() {
		p.mu.Lock()
		if m, ok := p.target.Destination.(Messenger); ok {
			all[m] = true
		}
		p.mu.Unlock()
	}
	return all
}

// subscribe obeys the messages of one cluster while any partition writes to it.
func (p *pressure) subscribe(ctx context.Context, m Messenger) {
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.subscribed, m)
	}()
	for backoff := newBackoff(); ctx.Err() == nil && p.messengers()[m]; {
		start := time.Now()
		err := m.Subscribe(ctx, routingPattern, p.apply)
		if time.Since(start) > time.Minute {
			backoff.Reset()
		}
		p.service.log.Debug("back-pressure subscription ended; resubscribing", "err", err)
		backoff.Sleep(ctx)
	}
}

// apply applies one message.
func (p *pressure) apply(channel string, message []byte) {
	var m struct {
		Command wire.RoutingCommand `json:"command"`
		Payload json.RawMessage     `json:"payload"`
	}
	source, isRouting := strings.CutSuffix(channel, routingSuffix)
	if !isRouting || json.Unmarshal(message, &m) != nil || !strings.HasPrefix(string(m.Command), "bp_") {
		return
	}
	var payload bpPayload
	if err := json.Unmarshal(m.Payload, &payload); len(m.Payload) > 0 && err != nil || payload.Agent != "" {
		return
	}
	key := pauseKey{wire.SourceID(source), payload.NodeTag}
	on := false
	switch m.Command {
	case bpOn, bpOff:
		if on = m.Command == bpOn; payload.NodeTag == "" {
			return
		}
	case bpSourceOn, bpSourceOff:
		on, key.tag = m.Command == bpSourceOn, ""
	default:
		return
	}
	p.service.metrics.messages.WithLabelValues("heard").Inc()
	p.mu.Lock()
	if on {
		p.waiting[key] = true
	} else {
		delete(p.waiting, key)
	}
	p.mu.Unlock()
	for _, p := range p.service.allPartitions() {
		if p.key.source == key.source {
			p.wakeWriter()
		}
	}
}

// send publishes state changes and repeats active pauses.
func (p *pressure) send(ctx context.Context) {
	now := map[pauseKey]bool{}
	for _, p := range p.service.allPartitions() {
		if tag, ok := p.needsBackPressure(); ok {
			now[pauseKey{p.key.source, tag}] = true
		}
	}
	dead := map[Messenger]bool{} // unreachable; skipped for the rest of this round
	for key := range now {
		if last, ok := p.sent[key]; (!ok || time.Since(last) > repeatAfter) && p.publish(ctx, key, bpOn, dead) {
			p.sent[key] = time.Now()
		}
	}
	for _, key := range slices.Collect(maps.Keys(p.sent)) {
		if !now[key] && p.publish(ctx, key, bpOff, dead) {
			delete(p.sent, key)
		}
	}
}

// needsBackPressure reports whether the source's writers should pause. They should if the
// destination is down or slow, or if the spool is filling up. It is always false unless
// the mapping enables back-pressure.
func (p *partition) needsBackPressure() (wire.NodeTag, bool) {
	_, d := p.depth()
	p.mu.Lock()
	defer p.mu.Unlock()
	used, limit := p.service.quota.Used()
	above := d.Records > 0 && (float64(d.Bytes) > highWatermark*float64(p.service.cfg.SpoolBytes) || float64(used) > highWatermark*float64(limit))
	slow := p.spooling && p.slow || p.lastErr != nil
	return p.target.NodeTag, p.target.BackPressure && (above || slow)
}

// publish sends a message on each reachable cluster of the source. It reports whether any
// succeeded.
func (p *pressure) publish(ctx context.Context, key pauseKey, command wire.RoutingCommand, dead map[Messenger]bool) bool {
	route, err := p.service.cfg.Router.Route(key.source)
	if err != nil {
		return wire.CodeOf(err) == wire.CodeNotFound // nobody listens
	}
	body, err := json.Marshal(wire.RoutingMessage{Command: command, Payload: bpPayload{NodeTag: key.tag, Agent: p.service.cfg.Agent}})
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	var all sync.WaitGroup
	var mu sync.Mutex
	sent := false
	var messengers []Messenger
	for _, t := range route.Targets {
		if m, ok := t.Destination.(Messenger); ok && !dead[m] {
			messengers = append(messengers, m)
		}
	}
	for _, m := range messengers {
		all.Go(func() {
			err := m.Publish(ctx, wire.RoutingChannel(key.source), body)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				dead[m] = true
			} else {
				sent = true
			}
		})
	}
	all.Wait()
	if sent {
		p.service.metrics.messages.WithLabelValues("sent").Inc()
	}
	return sent
}
