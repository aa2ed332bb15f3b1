package groups

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/timing"
	"github.com/framedb/framedb/internal/lib/retry"
)

// listener receives pushed frames and notifications of ready ones from one cluster's master. A single
// goroutine receives them and runs the callbacks, which must not block.
type listener struct {
	cluster *frames.Cluster
	log     *slog.Logger
	cancel  context.CancelFunc
	users   int // guarded by Hub.mu
	// connects counts the connections. Each new one may lead to a different master.
	connects atomic.Int64

	mu       sync.Mutex
	channels map[string]map[*membership.Membership]func(string) // guarded by mu
	pubsub   *redis.PubSub                                      // guarded by mu; nil while there is no connection
}

func newListener(to *frames.Cluster, log *slog.Logger) *listener {
	return &listener{cluster: to, log: log.With("cluster", to.Name()), channels: map[string]map[*membership.Membership]func(string){}}
}

// subscribe registers f for each message on the channel. f is also called with an empty
// message after each reconnect, because messages may have been lost.
func (l *listener) subscribe(ctx context.Context, channel string, m *membership.Membership, f func(string)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.channels[channel] == nil {
		l.channels[channel] = map[*membership.Membership]func(string){}
	}
	l.channels[channel][m] = f
	if l.pubsub != nil {
		l.pubsub.Subscribe(ctx, channel) // an error ends the connection, and run makes another
	}
}

func (l *listener) unsubscribe(ctx context.Context, m *membership.Membership) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for channel, users := range l.channels {
		if delete(users, m); len(users) == 0 {
			delete(l.channels, channel)
			if l.pubsub != nil {
				l.pubsub.Unsubscribe(ctx, channel)
			}
		}
	}
}

// run receives from the current master until ctx ends.
func (l *listener) run(ctx context.Context) {
	pause := retry.NewBackoff(timing.PollInterval/20, timing.PollInterval)
	for ctx.Err() == nil {
		received, err := l.receive(ctx)
		if received {
			pause.Reset()
		}
		l.log.Debug("subscription to ready frames ended; reconnecting", "err", err)
		pause.Sleep(ctx)
	}
}

// receive runs the callbacks for incoming messages until the connection fails. It reports
// whether Redis confirmed any subscription.
func (l *listener) receive(ctx context.Context) (received bool, err error) {
	rdb, err := l.cluster.Redis(ctx)
	if err != nil {
		return false, err
	}
	defer l.disconnect()
	pubsub := l.connect(ctx, rdb)
	defer context.AfterFunc(ctx, func() { pubsub.Close() })() // Receive does not look at ctx
	for {
		message, err := pubsub.Receive(ctx)
		if err != nil {
			return received, err
		}
		switch m := message.(type) {
		case *redis.Subscription:
			received = true
			l.dispatch(m.Channel, "")
		case *redis.Message:
			l.dispatch(m.Channel, m.Payload)
		}
	}
}

func (l *listener) connect(ctx context.Context, rdb *redis.Client) *redis.PubSub {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.connects.Add(1)
	l.pubsub = rdb.Subscribe(ctx, slices.Collect(maps.Keys(l.channels))...)
	return l.pubsub
}

func (l *listener) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pubsub.Close()
	l.pubsub = nil
}

func (l *listener) dispatch(channel, message string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, f := range l.channels[channel] {
		f(message)
	}
}
