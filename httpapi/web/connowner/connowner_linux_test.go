package connowner

import (
	"context"
	"errors"
	"net"
	"os"
	"sync"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// connect returns both ends of a connection from a listener on listenOn to host.
func connect(t *testing.T, dial dialer, listenOn, host string) (client net.Conn, server *net.TCPConn) {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(listenOn, "0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	_, port, _ := net.SplitHostPort(l.Addr().String())
	if client, err = dial(t.Context(), "tcp", net.JoinHostPort(host, port)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })

	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return client, accepted.(*net.TCPConn)
}

// checkOwner checks each way to ask, because a system may have only one of them.
func checkOwner(t *testing.T, dial dialer, want uint32) {
	hosts := [][2]string{{"127.0.0.1", "127.0.0.1"}, {"127.0.0.2", "127.0.0.2"}, {"", "127.0.0.1"}}
	if l, err := net.Listen("tcp", "[::1]:0"); err == nil {
		l.Close()
		hosts = append(hosts, [2]string{"::1", "::1"})
	}

	for _, h := range hosts {
		client, server := connect(t, dial, h[0], h[1])
		e := endsOf(server)
		ways := map[string]func() (uint32, error){"sock_diag": e.askSockDiag, "/proc": e.searchProc, "Of": func() (uint32, error) { return Of(server) }}

		for way, ask := range ways {
			if got, err := ask(); err != nil || got != want {
				t.Errorf("%v by %s: got the user %d and %v, want %d", h, way, got, err, want)
			}
		}

		// The kernel shows root as the user of a closed socket.
		client.Close()
		for way, ask := range ways {
			if got, err := ask(); !errors.Is(err, ErrNoOwner) {
				t.Errorf("%v by %s after the close: got the user %d and %v, want %v", h, way, got, err, ErrNoOwner)
			}
		}
	}
}

func TestOwnerIsThisUser(t *testing.T) {
	checkOwner(t, new(net.Dialer).DialContext, uint32(os.Geteuid()))
}

func TestOwnerIsAnotherUser(t *testing.T) {
	checkOwner(t, testkit.OtherUserDialer(t), testkit.Nobody)
}

func TestConcurrentLookupsGetTheirOwnOwner(t *testing.T) {
	var lookups sync.WaitGroup
	for want, dial := range map[uint32]dialer{uint32(os.Geteuid()): new(net.Dialer).DialContext, testkit.Nobody: testkit.OtherUserDialer(t)} {
		_, server := connect(t, dial, "127.0.0.1", "127.0.0.1")
		lookups.Go(func() {
			for range 20_000 {
				if got, err := endsOf(server).askSockDiag(); err != nil || got != want {
					t.Errorf("got the user %d and %v, want %d", got, err, want)
					return
				}
			}
		})
	}
	lookups.Wait()
}

func TestListenerOnTheClientsPortIsNotItsOwner(t *testing.T) {
	// Unbound sockets share their ports, and another one's would keep the listener out.
	bound := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 77)}}
	client, server := connect(t, bound.DialContext, "127.0.0.1", "127.0.0.1")
	client.(*net.TCPConn).SetLinger(0) // the socket vanishes at once
	client.Close()

	l, err := net.Listen("tcp", client.LocalAddr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	if got, err := Of(server); !errors.Is(err, ErrNoOwner) {
		t.Errorf("got the user %d and %v, want %v", got, err, ErrNoOwner)
	}
}
