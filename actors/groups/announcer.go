package groups

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

const (
	// written is the channel on which Redis names each key that was set, where
	// notify-keyspace-events has E and $; see Events.
	written = "__keyevent@0__:set"
	// barrier is a channel without messages. Redis confirms a subscription to it behind all
	// earlier messages.
	barrier = "framedb:barrier"
	// gather is how long is waited for the sizes of a source's first frame, whose keys Redis
	// names one after the other. Of later frames it is known which sizes they may have.
	gather = 50 * time.Millisecond
	// announceAtOnce bounds the frames of one step: about a millisecond.
	announceAtOnce = 100
	// heardAtOnce bounds the messages that wait to be looked at.
	heardAtOnce = 100_000
)

// Events are the letters that notify-keyspace-events needs on a cluster whose sources
// have groups.
const Events = "E$"

// announcer announces the frames that writers stored and did not announce: those of
// the first FrameDB only set keys. It hears of each key that is set, and after each new
// connection looks for what it may have missed.
type announcer struct {
	to      *frames.Cluster
	sources func() Sources
	log     *slog.Logger
	known   Sources // those that were looked through since the connection was made
	heard   *hearing
	count   func(frames int) // is called with how many were announced
	broke   time.Time        // since when announcements are interrupted; zero if they are not
}

func (a *announcer) run(ctx context.Context) {
	pause := backoff.NewExponentialBackOff()
	pause.InitialInterval, pause.MaxInterval = lookAgain/20, lookAgain
	for ctx.Err() == nil {
		if len(a.sources()) == 0 {
			a.broke = time.Time{}
			rest(ctx, settleFor)
			continue
		}
		begin := time.Now()
		err := a.follow(ctx)
		if time.Since(begin) > lookAgain {
			pause.Reset()
		}
		a.log.Debug("new frames are not heard of; connecting again", "err", err)
		rest(ctx, pause.NextBackOff())
	}
}

// errBroken is returned when the subscription was lost and, at best, made again: keys may
// have been set meanwhile.
var errBroken = errors.New("the subscription broke")

// follow hears of new frames until the connection breaks, or no source has groups.
func (a *announcer) follow(ctx context.Context) error {
	rdb, err := a.to.Redis(ctx)
	if err != nil {
		return err
	}
	pubsub := rdb.Subscribe(ctx, written)
	defer pubsub.Close()
	if _, err := pubsub.Receive(ctx); err != nil {
		return err
	}
	if _, err := tellOfKeys(ctx, rdb); err != nil {
		return err
	}
	told := pubsub.ChannelWithSubscriptions(redis.WithChannelSize(heardAtOnce), redis.WithChannelHealthCheckInterval(lookAgain))
	a.known, a.heard = nil, newHearing(func() Sources { return a.known })
	if err := a.catchUp(ctx, pubsub, told); err != nil {
		return err
	}
	verified := time.Now()
	defer func() { a.broke = verified }()
	look := time.NewTicker(lookAgain)
	defer look.Stop()
	mapped := time.NewTicker(settleFor)
	defer mapped.Stop()
	grown := time.NewTicker(gather / 2)
	defer grown.Stop()
	for {
		select {
		case m := <-told:
			if err := a.hear(ctx, m, told); err != nil {
				return err
			}
		case <-mapped.C:
			if err := a.catchUp(ctx, pubsub, told); err != nil {
				return err
			}
		case now := <-grown.C:
			if err := a.announce(ctx, a.heard.announcements(a.heard.grown(now))); err != nil {
				return err
			}
		case <-look.C:
			if len(a.sources()) == 0 || !a.isMaster(ctx, rdb) {
				return nil
			}
			if err := a.verify(ctx, rdb, pubsub, told); err != nil {
				return err
			}
			verified = time.Now()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// verify checks that messages still arrive. The Redis client does not report it when the
// server refuses to subscribe it again.
func (a *announcer) verify(ctx context.Context, rdb *redis.Client, pubsub *redis.PubSub, told <-chan any) error {
	if on, err := tellOfKeys(ctx, rdb); err != nil || !on {
		return errors.Join(err, errSilent)
	}
	keys, err := drain(ctx, pubsub, told)
	if err != nil {
		return err
	}
	return a.announce(ctx, a.heard.hearAll(keys))
}

// errSilent is returned when Redis did not name keys for a while.
var errSilent = errors.New("somebody had switched the messages about keys off")

// tellOfKeys has Redis name each key that is set, and reports whether it did before. The
// cluster's owner sets the same on all members, but later; and while it brings a cluster
// in order that had no such sources a moment ago, it takes this away once more.
func tellOfKeys(ctx context.Context, rdb *redis.Client) (told bool, err error) {
	const name = "notify-keyspace-events"
	now, err := rdb.ConfigGet(ctx, name).Result()
	if err != nil {
		return false, err
	}
	if on := now[name]; strings.ContainsRune(on, 'E') && strings.ContainsAny(on, "$A") {
		return true, nil
	}
	return false, rdb.ConfigSet(ctx, name, now[name]+Events).Err()
}

// isMaster reports whether the subscription is still at the cluster's master.
func (a *announcer) isMaster(ctx context.Context, rdb *redis.Client) bool {
	now, err := a.to.Redis(ctx)
	return err == nil && now == rdb
}

// hear takes in what was told of until now, and announces the frames that are complete.
func (a *announcer) hear(ctx context.Context, first any, told <-chan any) error {
	var ready []wire.FrameKey
	for m := first; len(ready) < announceAtOnce; {
		message, isKey := m.(*redis.Message)
		if !isKey {
			return errBroken
		}
		if frame, ok := a.heard.hear(message.Payload, time.Now()); ok {
			ready = append(ready, frame)
		}
		select {
		case m = <-told:
			continue
		default:
		}
		break
	}
	return a.announce(ctx, a.heard.announcements(ready))
}

func (a *announcer) announce(ctx context.Context, all []frames.Announcement) error {
	if len(all) == 0 {
		return nil
	}
	sources := a.sources()
	all = slices.DeleteFunc(all, func(f frames.Announcement) bool { return !sources.has(f.Frame.Source()) })
	for some := range slices.Chunk(all, announceAtOnce) {
		n, err := a.to.Adopt(ctx, some, sources.leastCount)
		a.count(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// catchUp announces the frames of the sources that were not followed until now. A scan finds
// only some of the frames that are written while it runs, so these are announced by their
// messages, behind the others: that keeps the order.
func (a *announcer) catchUp(ctx context.Context, pubsub *redis.PubSub, told <-chan any) error {
	before, some := a.known, false
	a.known = a.sources()
	isNew := func(source wire.SourceID) bool { return a.known.has(source) && !before.has(source) }
	for source := range a.known {
		some = some || isNew(source)
	}
	if !some {
		return nil
	}
	missed, err := a.to.Unannounced(ctx, isNew)
	if err != nil {
		return err
	}
	keys, err := drain(ctx, pubsub, told)
	if err != nil {
		return err
	}
	for _, f := range missed {
		for _, size := range f.Sizes { // the first messages about a frame may have been passed over
			a.heard.hear(f.Frame.Data(size), time.Now())
		}
	}
	written := map[string]bool{}
	for _, key := range keys {
		written[key] = true
	}
	missed = slices.DeleteFunc(missed, func(f frames.Announcement) bool { return written[f.Frame.Count()] })
	if err := a.announce(ctx, append(missed, a.heard.hearAll(keys)...)); err != nil || a.broke.IsZero() {
		return err
	}
	lasted := time.Since(a.broke)
	a.broke = time.Time{}
	a.log.Info("announcements were interrupted", "for", lasted, "late_frames", len(missed))
	return a.to.RecordGroupEvent(ctx, wire.GroupEvent{Kind: wire.AnnouncementsInterrupted, ForMS: lasted.Milliseconds(), Frames: len(missed)})
}

// drain returns the keys of all messages that Redis has sent so far, or errBroken.
func drain(ctx context.Context, pubsub *redis.PubSub, told <-chan any) (keys []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := pubsub.Subscribe(ctx, barrier); err != nil {
		return nil, err
	}
	for {
		select {
		case m := <-told:
			if message, isKey := m.(*redis.Message); isKey {
				keys = append(keys, message.Payload)
			} else if s, ok := m.(*redis.Subscription); ok && s.Channel == barrier && s.Count == 2 {
				return keys, nil
			} else {
				return nil, errBroken
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
