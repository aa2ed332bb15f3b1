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

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// wait starts a Take, and returns when Redis has its credit and can push against it. result
// waits for that Take.
func (fx *fixture) wait(ctx context.Context, c *Consumer, done ...string) (result func() []Frame) {
	fx.t.Helper()
	results := make(chan *Frames, 1)
	go func() {
		got, err := c.Take(ctx, Want{Frames: 1, Wait: time.Minute, Done: done})
		if err != nil {
			fx.t.Errorf("Take: %v", err)
			got = &Frames{}
		}
		results <- got
	}()
	fx.awaitCredit(c)
	return func() []Frame {
		got := <-results
		fx.t.Cleanup(got.Release)
		return got.List
	}
}

func (fx *fixture) awaitCredit(c *Consumer) {
	fx.t.Helper()
	testkit.Until(fx.t, "an open credit", func() error {
		channel := c.self.PushChannel()
		if credit := fx.creditOf(c); len(credit) != 2 || fx.rdb.PubSubNumSub(fx.t.Context(), channel).Val()[channel] == 0 {
			return fmt.Errorf("the credit is %q, or nobody listens", credit)
		}
		return nil
	})
}

// creditOf returns the words of a consumer's credit in Redis.
func (fx *fixture) creditOf(c *Consumer) []string {
	return strings.Fields(fx.rdb.HGet(fx.t.Context(), "framedb:group:"+string(c.self.Group), "c"+c.self.ID).Val())
}

// wantFirstDelivery checks that a Take has returned frame n, and returns its ID.
func (fx *fixture) wantFirstDelivery(got []Frame, n int) string {
	fx.t.Helper()
	if len(got) != 1 || fx.check(got[0]) != n || got[0].Deliveries != 1 || got[0].Dropped != 0 {
		fx.t.Fatalf("got %+v, want the first delivery of frame %d", got, n)
	}
	return got[0].ID
}

// monitor returns a function that returns the commands of Redis' clients since its last call.
func (fx *fixture) monitor() func() []string {
	conn, err := net.Dial("tcp", fx.servers.Servers[0].Addr())
	fx.must(err)
	fx.t.Cleanup(func() { conn.Close() })
	fmt.Fprintf(conn, "AUTH %s\r\nMONITOR\r\n", redistest.Password)
	lines := bufio.NewScanner(conn)
	lines.Buffer(nil, 1<<20)
	lines.Scan()
	lines.Scan()
	return func() (commands []string) {
		fx.must(fx.rdb.Echo(fx.t.Context(), "the end").Err())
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
// A membership's renewal or a tick of the Keeper can add one at any time, so the median counts.
func TestPushTakesThreeRequestsForTwoGroups(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	fx.runKeeper()
	var consumers [2]*Consumer
	var results [2]func() []Frame
	ctx, stop := context.WithCancel(t.Context())
	for i := range consumers {
		consumers[i] = fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: wire.GroupName(fmt.Sprint("g", i))})
		defer consumers[i].Close(false)
		results[i] = fx.wait(ctx, consumers[i])
	}
	fx.write("cam-1", 1, 0) // arrives when the Keeper listens
	commands := fx.monitor()
	var counts []int
	for n := range 22 {
		if n > 0 {
			fx.put("cam-1", n)
		}
		for i, c := range consumers {
			results[i] = fx.wait(ctx, c, fx.wantFirstDelivery(results[i](), n))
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

func TestPushCreditEndsWhenConsumerStopsWaiting(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	ctx, stop := context.WithCancel(t.Context())
	result := fx.wait(ctx, c)
	stop()
	if got := result(); len(got) > 0 {
		t.Fatalf("got %+v", got)
	}
	fx.put("cam-1", 1, 2)
	if f := fx.want(c, 2); f.Dropped != 1 || f.Deliveries != 1 {
		t.Errorf("got %+v, want the newest frame and one drop", f)
	}
}

func TestPushRecoversFromLostMessage(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g"})
	defer c.Close(false)
	fx.awaitSubscribed(c)
	m := c.memberships.List()[0]
	lost := make(chan string, 2)
	fx.listenerOf(m).subscribe(t.Context(), c.self.PushChannel(), m, func(message string) {
		if message != "" {
			lost <- message
		}
	})
	var done []string
	for n, notice := range []func(stop func()){
		func(stop func()) { stop() },
		func(func()) { fx.must(fx.rdb.ClientKillByFilter(t.Context(), "TYPE", "pubsub").Err()) },
	} {
		ctx, stop := context.WithCancel(t.Context())
		result := fx.wait(ctx, c, done...)
		c.locked(func(membership.Locked) { // no renewal of the credit between the check and the frame
			if len(fx.creditOf(c)) != 2 {
				t.Fatal("the credit is gone")
			}
			fx.put("cam-1", n)
		})
		message := <-lost
		notice(stop)
		done = []string{fx.wantFirstDelivery(result(), n)}
		m.ReceivePush(message) // too late: it must not deliver the frame again
		stop()
	}
	fx.must(c.End(t.Context(), done, nil))
	fx.put("cam-1", 2)
	fx.want(c, 2)
	fx.await("g", "three acknowledged frames", func(s groupstore.GroupSource) bool { return s.Acknowledged == 3 && s.Pending+s.Redelivered == 0 })
}

// awaitSubscribed returns when the consumer listens and has reconciled with that connection.
func (fx *fixture) awaitSubscribed(c *Consumer) {
	ctx, stop := context.WithCancel(fx.t.Context())
	result := fx.wait(ctx, c)
	stop()
	result()
	fx.must(errOf(c.Take(fx.t.Context(), Want{Frames: 1})))
}

func errOf[T any](_ T, err error) error { return err }

func TestCreditSurvivesFailover(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	fx := newFixtureOf(t, 3, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	result := fx.wait(t.Context(), c)
	fx.servers.WaitSynced()
	fx.servers.Failover()
	fx.rdb = fx.servers.Master().Client()
	fx.servers.Servers[0].Kill()
	testkit.Until(t, "the new master", func() error {
		if at, _, err := fx.cluster.Master(t.Context()); err != nil || at.Port == fx.servers.Servers[0].Port {
			return errors.Join(err, errors.New("not yet"))
		}
		return nil
	})
	fx.put("cam-1", 1, 2)
	got := result()
	if len(got) != 1 || fx.check(got[0]) != 1 {
		t.Fatalf("got %+v, want frame 1", got)
	}
	fx.must(c.End(t.Context(), []string{got[0].ID}, nil))
	fx.want(c, 2)
	fx.await("g", "two acknowledged frames", func(s groupstore.GroupSource) bool { return s.Acknowledged == 2 && s.Pending+s.Waiting == 0 })
}

// A replica that becomes master may still have a credit that the former master has spent.
func TestCreditFromBeforeFailoverIsRevoked(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, "cam-1")
	c := fx.join(wire.Consume{Sources: []string{"cam-1"}, Group: "g", KeepLast: 10})
	defer c.Close(false)
	fx.awaitSubscribed(c)
	fx.must(fx.rdb.HSet(t.Context(), "framedb:group:g", "c"+c.self.ID, c.self.Session+" 1").Err())
	fx.put("cam-1", 1, 2)
	fx.await("g", "a pushed frame", func(s groupstore.GroupSource) bool { return s.Pending == 1 })
	fx.must(fx.rdb.ClientKillByFilter(t.Context(), "TYPE", "pubsub").Err())
	fx.await("g", "its return, without a request of the consumer", func(s groupstore.GroupSource) bool { return s.Pending == 0 && s.Waiting == 2 })
	fx.want(c, 1, 2)
}
