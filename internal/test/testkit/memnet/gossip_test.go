package memnet

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const sent = 1000

// exchange sends packets in both directions and counts those that arrive within a
// second.
func exchange(t *testing.T, a, b *Transport) (atA, atB int) {
	t.Helper()
	for range sent {
		for from, to := range map[*Transport]*Transport{a: b, b: a} {
			if _, err := from.WriteTo([]byte("hello"), to.Addr()); err != nil {
				t.Fatal(err)
			}
		}
	}
	time.Sleep(time.Second)
	for {
		select {
		case p := <-a.PacketCh():
			atA++
			if string(p.Buf) != "hello" || p.From.String() != b.Addr() || p.Timestamp.IsZero() {
				t.Fatalf("got %q from %v at %v", p.Buf, p.From, p.Timestamp)
			}
		case <-b.PacketCh():
			atB++
		default:
			return atA, atB
		}
	}
}

func TestPacketFaultsAreOneWay(t *testing.T) {
	for name, c := range map[string]struct {
		mutate   func(*Network)
		min, max int // at b
	}{
		"none":           {func(*Network) {}, sent, sent},
		"cut":            {func(n *Network) { n.Cut("a", "b") }, 0, 0},
		"partition":      {func(n *Network) { n.Partition([]string{"x", "a"}, []string{"y"}, []string{"z"}) }, sent, sent},
		"half dropped":   {func(n *Network) { n.Drop("a", "b", 0.5) }, sent / 3, sent * 2 / 3},
		"all dropped":    {func(n *Network) { n.Drop("a", "b", 1) }, 0, 0},
		"few duplicated": {func(n *Network) { n.Duplicate("a", "b", 0.02) }, sent + 1, inbox},
		"inbox is full":  {func(n *Network) { n.Duplicate("a", "b", 1) }, inbox, inbox},
		"late":           {func(n *Network) { n.Delay("a", "b", 2*time.Second) }, 0, 0},
		"not late":       {func(n *Network) { n.Delay("a", "b", time.Second/2) }, sent, sent},
		"healed":         {func(n *Network) { n.Cut("a", "b"); n.Drop("b", "a", 1); n.Heal() }, sent, sent},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := New()
				a, b := n.Transport("a"), n.Transport("b")
				c.mutate(n)
				if atA, atB := exchange(t, a, b); atA != sent || atB < c.min || atB > c.max {
					t.Errorf("%d of %d came to a, %d to b, want %d to %d", atA, sent, atB, c.min, c.max)
				}
			})
		})
	}
}

func TestPartitionIsMutual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := n.Transport("a"), n.Transport("b")
		n.Partition([]string{"b"}, []string{"c", "a"})
		if atA, atB := exchange(t, a, b); atA != 0 || atB != 0 {
			t.Errorf("%d came to a, %d to b", atA, atB)
		}
	})
}

func TestShutdownEndsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := New()
		a, b := n.Transport("a"), n.Transport("b")
		near, err := a.DialTimeout(b.Addr(), time.Second)
		if err != nil {
			t.Fatal(err)
		}
		<-b.StreamCh()
		if err := errors.Join(b.Shutdown(), b.Shutdown()); err != nil {
			t.Fatal(err)
		}
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("read gave %v", err)
		}
		if _, err := b.WriteTo([]byte("x"), a.Addr()); !errors.Is(err, net.ErrClosed) {
			t.Errorf("writing gave %v", err)
		}
		if again := n.Transport("b"); again.Addr() == b.Addr() || !strings.HasPrefix(again.Addr(), "10.") {
			t.Errorf("b came back at %s", again.Addr())
		}
	})
}
