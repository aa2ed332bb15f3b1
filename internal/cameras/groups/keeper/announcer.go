package keeper

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

const (
	// setEventChannel is the channel of keyspace notifications for SET. It requires Events.
	setEventChannel = "__keyevent@0__:set"
	// barrier is a channel on which nothing is published. Redis confirms a subscription to it
	// only after sending all earlier messages; see drain.
	barrier = "framedb:barrier"
	// firstFrameWindow is how long to collect the sizes of a source's first frame, whose keys are
	// notified one by one. For later frames the possible sizes are known.
	firstFrameWindow = 50 * time.Millisecond
	// sourcesInterval is how often the announcer checks for newly mapped sources.
	sourcesInterval = 250 * time.Millisecond
	// announceBatch bounds the frames announced in one Redis call, so that the call takes
	// about a millisecond.
	announceBatch = 100
	// maxNotifications bounds the queue of unprocessed notifications.
	maxNotifications = 100_000
)

// Events are the letters that notify-keyspace-events needs on a cluster whose sources
// have groups.
const Events = "E$"

// announcer announces frames to the groups on behalf of writers that only set keys, such
// as the writers of the first FrameDB. It follows keyspace notifications, and scans for
// missed frames after each reconnect.
type announcer struct {
	cluster   *frames.Cluster
	sources   func() Sources
	subscribe func(context.Context) error // creates the subscriptions that frames must find
	log       *slog.Logger
	known     Sources // the sources scanned since the connection was opened; nil before the first scan
	assembled *assembler
	count     func(frames int) // receives the number of announced frames
	broke     time.Time        // since when announcements are interrupted; zero if they are not
}

func (a *announcer) run(ctx context.Context) {
	pause := retry.NewBackoff(timing.PollInterval/20, timing.PollInterval)
	for ctx.Err() == nil {
		if a.sources().Len() == 0 {
			a.broke = time.Time{}
			retry.Sleep(ctx, retry.NextTick(sourcesInterval))
			continue
		}
		start := time.Now()
		err := a.follow(ctx)
		if time.Since(start) > timing.PollInterval {
			pause.Reset()
		}
		a.log.Debug("keyspace subscription ended; reconnecting", "err", err)
		pause.Sleep(ctx)
	}
}

// errBroken is returned when the subscription was interrupted, so notifications may be
// missing.
var errBroken = errors.New("the subscription broke")

// follow announces new frames until the connection breaks or no source has groups.
func (a *announcer) follow(ctx context.Context) error {
	rdb, err := a.cluster.Redis(ctx)
	if err != nil {
		return err
	}
	pubsub := rdb.Subscribe(ctx, setEventChannel, groupstore.AnnouncedChannel)
	defer pubsub.Close()
	for range 2 {
		if _, err := pubsub.Receive(ctx); err != nil {
			return err
		}
	}
	if _, err := enableNotifications(ctx, rdb); err != nil {
		return err
	}
	messages := pubsub.ChannelWithSubscriptions(redis.WithChannelSize(maxNotifications), redis.WithChannelHealthCheckInterval(0)) // verify does that
	a.known, a.assembled = nil, newAssembler(func() Sources { return a.known })
	if err := a.catchUp(ctx, pubsub, messages); err != nil {
		return err
	}
	verified := time.Now()
	defer func() { a.broke = verified }()
	check, mapped := time.After(retry.NextTick(timing.PollInterval)), time.After(retry.NextTick(sourcesInterval))
	var grown <-chan time.Time
	for {
		if grown == nil && a.assembled.isHolding() {
			grown = time.After(firstFrameWindow / 2)
		}
		select {
		case m := <-messages:
			if err := a.handle(ctx, m, messages); err != nil {
				return err
			}
		case <-mapped:
			mapped = time.After(retry.NextTick(sourcesInterval))
			if err := a.catchUp(ctx, pubsub, messages); err != nil {
				return err
			}
		case now := <-grown:
			grown = nil
			if err := a.announceOverdue(ctx, now, pubsub, messages); err != nil {
				return err
			}
		case <-check:
			check = time.After(retry.NextTick(timing.PollInterval))
			if a.sources().Len() == 0 || !a.isMaster(ctx, rdb) {
				return nil
			}
			if err := a.verify(ctx, rdb, pubsub, messages); err != nil {
				return err
			}
			verified = time.Now()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// announceOverdue announces the frames that the assembler has held back for long enough. The timer may
// fire between the notifications of one transaction, so a count without data first waits for the rest.
func (a *announcer) announceOverdue(ctx context.Context, now time.Time, pubsub *redis.PubSub, messages <-chan any) error {
	var complete []groupstore.Announcement
	if a.assembled.hasLoneCount() {
		keys, err := drain(ctx, pubsub, messages)
		if err != nil {
			return err
		}
		complete = a.assembled.addAll(keys)
	}

	return a.announce(ctx, append(complete, a.assembled.announcements(a.assembled.overdue(now))...))
}

// verify checks that messages still arrive, because the Redis client reports no error when
// the server refuses a resubscription.
func (a *announcer) verify(ctx context.Context, rdb *redis.Client, pubsub *redis.PubSub, messages <-chan any) error {
	if on, err := enableNotifications(ctx, rdb); err != nil || !on {
		return errors.Join(err, errSilent)
	}
	keys, err := drain(ctx, pubsub, messages)
	if err != nil {
		return err
	}
	return a.announce(ctx, a.assembled.addAll(keys))
}

// errSilent is returned when keyspace notifications were found disabled.
var errSilent = errors.New("keyspace notifications were disabled")

// enableNotifications enables keyspace notifications and reports whether they were already
// on. The owner's reconciliation also enables them on all members, but only later. A
// reconciliation that began before the first source had groups even disables them again.
func enableNotifications(ctx context.Context, rdb *redis.Client) (wasOn bool, err error) {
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

// isMaster reports whether the subscription is still at the cluster's master. A failover closes
// rdb. A move to the master's unix socket replaces it, but leaves it open.
func (a *announcer) isMaster(ctx context.Context, rdb *redis.Client) bool {
	now, err := a.cluster.Redis(ctx)
	return err == nil && (now == rdb || rdb.Ping(ctx).Err() == nil)
}

// handle processes the queued notifications and announces the complete frames.
func (a *announcer) handle(ctx context.Context, first any, messages <-chan any) error {
	var ready []wire.FrameKey
	for m := first; len(ready) < announceBatch; {
		message, isKey := m.(*redis.Message)
		if !isKey {
			return errBroken
		}
		if message.Channel == setEventChannel {
			ready = a.assembled.add(ready, message.Payload, time.Now())
		} else if frame, ok := wire.ParseFrame(message.Payload); ok {
			ready = a.assembled.announced(ready, frame)
		}
		select {
		case m = <-messages:
			continue
		default:
		}
		break
	}
	return a.announce(ctx, a.assembled.announcements(ready))
}

func (a *announcer) announce(ctx context.Context, all []groupstore.Announcement) error {
	if len(all) == 0 {
		return nil
	}
	sources := a.sources()
	all = slices.DeleteFunc(all, func(f groupstore.Announcement) bool { return !sources.Has(f.Frame.Source()) })
	for batch := range slices.Chunk(all, announceBatch) {
		n, err := clusterpool.Groups(a.cluster).Adopt(ctx, batch, sources.MinRefCount)
		a.count(n)
		if err != nil {
			return err
		}
	}
	return nil
}

// catchUp announces the existing frames of newly followed sources. A scan finds only some
// of the frames that are written while it runs. To keep the order, all frames written
// during the scan are announced last, from their notifications.
func (a *announcer) catchUp(ctx context.Context, pubsub *redis.PubSub, messages <-chan any) error {
	before, found := a.known, false
	a.known = a.sources()
	isNew := func(source wire.SourceID) bool { return a.known.Has(source) && (before == nil || !before.Has(source)) }
	for source := range a.known.All() {
		found = found || isNew(source)
	}
	if !found {
		return nil
	}
	if err := a.subscribe(ctx); err != nil {
		return err
	}
	missed, uncounted, err := clusterpool.Groups(a.cluster).Scan(ctx, isNew)
	if err != nil {
		return err
	}
	keys, err := drain(ctx, pubsub, messages)
	if err != nil {
		return err
	}
	for _, f := range missed {
		if len(f.Sizes) == 0 {
			a.assembled.awaitData(f.Frame)
		}
		for _, size := range f.Sizes { // the first notifications for a frame may have been ignored
			a.assembled.noteSize(f.Frame.Source(), size)
		}
	}
	for frame, sizes := range uncounted { // only its count may still be notified
		for _, size := range sizes {
			a.assembled.noteSize(frame.Source(), size)
		}
	}
	written := map[string]bool{}
	for _, key := range keys {
		written[key] = true
	}
	missed = slices.DeleteFunc(missed, func(f groupstore.Announcement) bool { return written[f.Frame.Count()] || len(f.Sizes) == 0 })
	if err := a.announce(ctx, append(missed, a.assembled.addAll(keys)...)); err != nil || a.broke.IsZero() {
		return err
	}
	outage := time.Since(a.broke)
	a.broke = time.Time{}
	a.log.Info("announcements were interrupted", "for", outage, "late_frames", len(missed))
	return clusterpool.Groups(a.cluster).RecordGroupEvent(ctx, wire.GroupEvent{Kind: wire.AnnouncementsInterrupted, ForMS: outage.Milliseconds(), Frames: len(missed)})
}

// drain returns the keys of all messages that Redis has sent so far, or errBroken.
func drain(ctx context.Context, pubsub *redis.PubSub, messages <-chan any) (keys []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, timing.ClusterTimeout)
	defer cancel()
	if err := pubsub.Subscribe(ctx, barrier); err != nil {
		return nil, err
	}
	for {
		select {
		case m := <-messages:
			if message, isKey := m.(*redis.Message); isKey {
				if message.Channel == setEventChannel {
					keys = append(keys, message.Payload)
				}
			} else if s, ok := m.(*redis.Subscription); ok && s.Channel == barrier && s.Count == 3 {
				return keys, nil
			} else {
				return nil, errBroken
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
