package peerauth

import (
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"testing"
)

func network(t *testing.T, secret string) Network {
	t.Helper()
	n, err := NewNetwork(parse(t, secret))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// greet listens on the network, and says "hello" to each connection.
func greet(t *testing.T, n Network) (addr string) {
	t.Helper()
	l, err := n.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })

	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			io.WriteString(c, "hello")
			c.Close()
		}
	}()
	return l.Addr().String()
}

func TestNetworkConnectsOnlyWithTheSameSecret(t *testing.T) {
	addr := greet(t, network(t, ours))

	c, err := network(t, ours).Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got, err := io.ReadAll(c); string(got) != "hello" || err != nil {
		t.Errorf("got %q and %v, want hello", got, err)
	}

	if _, err := network(t, theirs).Dial(t.Context(), addr); !errors.Is(err, ErrOtherSecret) {
		t.Errorf("got %v, want ErrOtherSecret", err)
	}
}

func TestNetworkTellsAStrangerNothing(t *testing.T) {
	agents := network(t, ours)
	addr := greet(t, agents)
	_, otherKey, _ := ed25519.GenerateKey(nil)

	for name, certificates := range map[string][]tls.Certificate{
		"no certificate":                  nil,
		"another secret":                  network(t, theirs).config.Certificates,
		"our certificate without its key": {{Certificate: agents.config.Certificates[0].Certificate, PrivateKey: otherKey}},
	} {
		tcp, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer tcp.Close()

		got, err := io.ReadAll(tls.Client(tcp, &tls.Config{InsecureSkipVerify: true, Certificates: certificates}))
		if len(got) > 0 || err == nil {
			t.Errorf("%s: got %q and %v, want only an error", name, got, err)
		}
	}
}
