package groups

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/testkit/polltest"
	"github.com/framedb/framedb/internal/testkit/redistest"
)

// wait starts a Take, and returns when Redis has its credit and can push against it. result
// waits for that Take.
func (b *fixture) wait(ctx context.Context, c *Consumer, done ...string) (result func() []Frame) {
	b.t.Helper()
	results := make(chan *Frames, 1)
	go func() {
		got, err := c.Take(ctx, Want{Frames: 1, Wait: time.Minute, Done: done})
		if err != nil {
			b.t.Errorf("Take: %v", err)
			got = &Frames{}
		}
		results <- got
	}()
	b.awaitCredit(c)
	return func() []Frame {
		got := <-results
		b.t.Cleanup(got.Release)
		return got.List
	}
}

func (b *fixture) awaitCredit(c *Consumer) {
	b.t.Helper()
	polltest.Until(b.t, "an open credit", func() error {
		channel := c.me.PushChannel()
		if credit := b.creditOf(c); len(credit) != 2 || b.rdb.PubSubNumSub(b.t.Context(), channel).Val()[channel] == 0 {
			return fmt.Errorf("the credit is %q, or nobody listens", credit)
		}
		return nil
	})
}

// creditOf returns the words of a consumer's credit in Redis.
func (b *fixture) creditOf(c *Consumer) []string {
	return strings.Fields(b.rdb.HGet(b.t.Context(), "framedb:group:"+string(c.me.Group), "c"+c.me.ID).Val())
}

// wantFirstDelivery checks that a Take has returned frame n, and returns its ID.
func (b *fixture) wantFirstDelivery(got []Frame, n int) string {
	b.t.Helper()
	if len(got) != 1 || b.check(got[0]) != n || got[0].Deliveries != 1 || got[0].Dropped != 0 {
		b.t.Fatalf("got %+v, want the first delivery of frame %d", got, n)
	}
	return got[0].ID
}

// monitor returns a function that returns the commands of Redis' clients since its last call.
func (b *fixture) monitor() func() []string {
	conn, err := net.Dial("tcp", b.servers.Servers[0].Addr())
	b.must(err)
	b.t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "AUTH %s\r\nMONITOR\r\n", redistest.Password)
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, 1<<20)
	lines.Scan()
	lines.Scan()
	return func() (commands []string) {
		b.must(b.rdb.Echo(b.t.Context(), "the end").Err())
		for lines.Scan() && !strings.Contains(lines.Text(), "the end") {
			if client, command, _ := strings.Cut(lines.Text(), "] "); !strings.HasSuffix(client, "lua") {
				commands = append(commands, command)
			}
		}
		return commands
	}
}

// The write is one request, and each group's acknowledgement with its next credit is another.
// Reading the data is not counted: this Hub has no shared memory, so it reads for each consumer.
// A seat's renewal or a tick of the Keeper can add one at any time, so the median counts.
func TestPushTakesThreeRequestsForTwoGroups(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.keep()
	var consumers [2]*Consumer
	var results [2]func() []Frame
	ctx, stop := context.WithCancel(t.Context())
	for i := range consumers {
		consumers[i] = b.join(wire.Consume{Sources: []string{"cam-1"}, Group: wire.GroupName(fmt.Sprint("g", i))})
		defer consumers[i].Close(false)
		results[i] = b.wait(ctx, consumers[i])
	}
	b.write("cam-1", 1, 0) // arrives when the Keeper listens
	commands := b.monitor()
	var counts []int
	for n := range 22 {
		if n > 0 {
			b.put("cam-1", n)
		}
		for i, c := range consumers {
			results[i] = b.wait(ctx, c, b.wantFirstDelivery(results[i](), n))
		}
		counts = append(counts, len(slices.DeleteFunc(commands(), func(command string) bool {
			return !slices.ContainsFunc([]string{`"EXEC"`, "group_await", "group_ack", "group_adopt", "group_revoke"}, func(name string) bool { return strings.Contains(command, name) })
		})))
	}
	if slices.Sort(counts); counts[len(counts)/2] != 3 {
		t.Errorf("requests for each frame: %v, want 3", counts)
	}
	stop()
	results[0]()
	results[1]()
}

func TestCreditEndsWithTheWait(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	ctx, stop := context.WithCancel(t.Context())
	result := b.wait(ctx, c)
	stop()
	if got := result(); len(got) > 0 {
		t.Fatalf("got %+v", got)
	}
	b.put("cam-1", 1, 2)
	if f := b.want(c, 2); f.Dropped != 1 || f.Deliveries != 1 {
		t.Errorf("got %+v, want the newest frame and one drop", f)
	}
}

func TestPushWithLostMessage(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	b.awaitSubscribed(c)
	s := c.all()[0]
	lost := make(chan string, 2)
	s.listener.subscribe(t.Context(), c.me.PushChannel(), s, func(message string) {
		if message != "" {
			lost <- message
		}
	})
	var done []string
	for n, notice := range []func(stop func()){
		func(stop func()) { stop() },
		func(func()) { b.must(b.rdb.ClientKillByFilter(t.Context(), "TYPE", "pubsub").Err()) },
	} {
		ctx, stop := context.WithCancel(t.Context())
		result := b.wait(ctx, c, done...)
		c.locked(func() { // no renewal of the credit between the check and the frame
			if len(b.creditOf(c)) != 2 {
				t.Fatal("the credit is gone")
			}
			b.put("cam-1", n)
		})
		message := <-lost
		notice(stop)
		done = []string{b.wantFirstDelivery(result(), n)}
		s.credit.receive(message) // too late: it must not deliver the frame again
		stop()
	}
	b.must(c.End(t.Context(), done, nil))
	b.put("cam-1", 2)
	b.want(c, 2)
	b.await("g", "three acknowledged frames", func(s frames.GroupSource) bool { return s.Acknowledged == 3 && s.Pending+s.Redelivered == 0 })
}

// awaitSubscribed returns when the consumer listens and has reconciled with that connection.
func (b *fixture) awaitSubscribed(c *Consumer) {
	ctx, stop := context.WithCancel(b.t.Context())
	result := b.wait(ctx, c)
	stop()
	result()
	b.must(errOf(c.Take(b.t.Context(), Want{Frames: 1})))
}

func errOf[T any](_ T, err error) error { return err }

func TestCreditSurvivesFailover(t *testing.T) {
	t.Parallel()
	b := newBedOf(t, 3, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	result := b.wait(t.Context(), c)
	b.servers.WaitSynced()
	b.servers.Failover()
	b.rdb = b.servers.Master().Client()
	b.servers.Servers[0].Kill()
	polltest.Until(t, "the new master", func() error {
		if at, _, err := b.cluster.Master(t.Context()); err != nil || at.Port == b.servers.Servers[0].Port {
			return errors.Join(err, errors.New("not yet"))
		}
		return nil
	})
	b.put("cam-1", 1, 2)
	got := result()
	if len(got) != 1 || b.check(got[0]) != 1 {
		t.Fatalf("got %+v, want frame 1", got)
	}
	b.must(c.End(t.Context(), []string{got[0].ID}, nil))
	b.want(c, 2)
	b.await("g", "two acknowledged frames", func(s frames.GroupSource) bool { return s.Acknowledged == 2 && s.Pending+s.Waiting == 0 })
}

// A replica that becomes master may still have a credit that the former master has spent.
func TestCreditFromBeforeFailoverIsRevoked(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	b.awaitSubscribed(c)
	b.must(b.rdb.HSet(t.Context(), "framedb:group:g", "c"+c.me.ID, c.me.Session+" 1").Err())
	b.put("cam-1", 1, 2)
	b.await("g", "a pushed frame", func(s frames.GroupSource) bool { return s.Pending == 1 })
	b.must(b.rdb.ClientKillByFilter(t.Context(), "TYPE", "pubsub").Err())
	b.await("g", "its return, without a request of the consumer", func(s frames.GroupSource) bool { return s.Pending == 0 && s.Waiting == 2 })
	b.want(c, 1, 2)
}

func TestCreditKeepsOrderWithLibrary6(t *testing.T) {
	t.Parallel()
	b := newFixture(t, "cam-1")
	b.must(b.rdb.FunctionLoadReplace(t.Context(), library6).Err())
	c := b.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	result := b.wait(t.Context(), c)
	c.locked(func() { // the consumer cannot react in between
		b.write("cam-1", 1, 1)
		b.must(b.rdb.FCall(t.Context(), "framedb_group_announce_6", nil, frame("cam-1", 1).String(), "0", "8x8", " ").Err())
		b.put("cam-1", 2)
	})
	b.must(c.End(t.Context(), []string{b.wantFirstDelivery(result(), 1)}, nil))
	b.want(c, 2)
}
