package sentinel

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Sentinels announce a failover on these channels, in this order.
const (
	tryChannel     = "+try-failover"   // the failover begins; a replica is promoted at least 0.1 s later
	promoteChannel = "+promoted-slave" // another member is master; the old one may not know yet
	switchChannel  = "+switch-master"  // all replicas follow the new master
)

const (
	// defaultPingAfter is the idle time after which a Sentinel is pinged. A second idle period closes
	// the connection, so a hung Sentinel is noticed within twice this time.
	defaultPingAfter = 5 * time.Second
	// Pauses between attempts to reach a Sentinel again.
	firstPause = 100 * time.Millisecond
	maxPause   = 5 * time.Second
)

// Watch calls changed after each +switch-master, and after each new connection to a
// Sentinel, since events may have been missed. Every Sentinel reports each failover.
// changed must not block and is never called concurrently. Watch runs until ctx ends and
// returns ctx's error.
//
// It opens a separate connection to each Sentinel.
func (c *Client) Watch(ctx context.Context, sentinels []wire.Endpoint, changed func()) error {
	return c.listen(ctx, sentinels, []string{switchChannel}, func(e event) {
		if e.channel == switchChannel {
			changed()
		}
	})
}

// WatchFailovers is like Watch, but also calls replacing with the old master when a
// failover begins. It calls replacing again, with promoted set, when another member has
// become master. A failover that has begun may still be aborted. The two callbacks never
// run concurrently.
func (c *Client) WatchFailovers(ctx context.Context, sentinels []wire.Endpoint, changed func(), onFailover func(old wire.Endpoint, promoted bool)) error {
	return c.listen(ctx, sentinels, []string{tryChannel, promoteChannel, switchChannel}, func(e event) {
		switch {
		case e.channel == switchChannel:
			changed()
		case e.text != "":
			onFailover(e.master(), e.channel == promoteChannel)
		}
	})
}

// event is a message from a Sentinel, or the confirmation of a subscription, which has no
// text.
type event struct{ channel, text string }

// master returns the master that is being replaced. A master's events read "master NAME
// HOST PORT", and a replica's end with "@ NAME HOST PORT".
func (e event) master() wire.Endpoint {
	words := strings.Fields(e.text)
	if len(words) < 4 {
		return wire.Endpoint{}
	}
	return endpoint(words[len(words)-2], words[len(words)-1])
}

// listen calls handle for each event of any Sentinel until ctx ends.
func (c *Client) listen(ctx context.Context, sentinels []wire.Endpoint, channels []string, handle func(event)) error {
	var mu sync.Mutex
	notify := func(e event) {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() == nil {
			handle(e)
		}
	}
	var watchers sync.WaitGroup
	for _, s := range sentinels {
		watchers.Go(func() { c.watchOne(ctx, s, channels, notify) })
	}
	watchers.Wait()
	<-ctx.Done()
	return ctx.Err()
}

func (c *Client) watchOne(ctx context.Context, s wire.Endpoint, channels []string, handle func(event)) {
	pause := retry.NewBackoff(firstPause, maxPause)
	for ctx.Err() == nil {
		err := c.subscribe(ctx, s, channels, func(e event) {
			pause.Reset()
			handle(e)
		})
		if ctx.Err() != nil {
			return
		}
		c.log.Debug("watching a Sentinel failed", "sentinel", addr(s), "err", err)
		pause.Sleep(ctx)
	}
}

// subscribe subscribes to the channels and calls handle for each event, until the connection
// fails or ctx ends.
func (c *Client) subscribe(ctx context.Context, s wire.Endpoint, channels []string, handle func(event)) error {
	conn, err := dial(ctx, c.target(s), c.conns.password)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	conn.Command(append([]string{"SUBSCRIBE"}, channels...)...)
	for pinged := true; ; {
		conn.Deadline(time.Now().Add(c.pingAfter))
		if pinged {
			if err := conn.Flush(); err != nil {
				return err
			}
		}
		got, err := conn.Reply(maxReplyBytes)
		switch {
		case isTimeout(err) && !pinged:
			conn.Command("PING")
			pinged = true
			continue
		case err != nil:
			return err
		}
		pinged = false
		if e, ok := eventOf(got); ok {
			handle(e)
		}
	}
}

// eventOf parses ["message", channel, text] and ["subscribe", channel, number]. ["pong",
// ""] is not an event.
func eventOf(reply any) (e event, ok bool) {
	list, _ := reply.([]any)
	if len(list) != 3 {
		return event{}, false
	}
	e.channel, _ = list[1].(string)
	switch list[0] {
	case "message":
		e.text, _ = list[2].(string)
		return e, true
	case "subscribe":
		return e, true
	}
	return event{}, false
}
