package httpapi_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/api/groupapi"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

// vanishingConsumers reports when a consumer's connection fails. If busy is set, it sends
// once more after the consumer has vanished.
type vanishingConsumers struct {
	groupapi.Consumers
	busy              bool
	vanished, noticed chan struct{}
}

func (v *vanishingConsumers) Serve(_ context.Context, conn net.Conn, in *bufio.Reader) {
	defer close(v.noticed)
	defer conn.Close()
	if <-v.vanished; v.busy {
		io.WriteString(conn, "frame")
	}
	io.Copy(io.Discard, in)
}

func (v *vanishingConsumers) Each(ctx context.Context, _ wire.Consume, _ int, f func(wire.ConsumedFrame, []byte) error) error {
	defer close(v.noticed)
	f(wire.ConsumedFrame{}, []byte("frame"))
	if <-v.vanished; v.busy {
		f(wire.ConsumedFrame{}, []byte("frame"))
	}
	<-ctx.Done()
	return nil
}

// vanish makes a socket drop all that arrives, so that it answers nothing, like a machine
// without power.
func vanish(conn *net.TCPConn) error {
	conn.SetKeepAlive(false)
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	raw.Control(func(fd uintptr) {
		unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1)     // acknowledges what has arrived
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255) // no packet has that, and a filter would need root
	})
	return err
}

// The kernel's defaults take minutes, and the test waits for one.
func TestVanishedConsumerIsNoticed(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	secure, err := certs.Open(certstest.New(t).Agent(t.TempDir()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	var waits sync.WaitGroup
	defer waits.Wait()
	for i := range 8 {
		busy, upgraded, withTLS := i&1 != 0, i&2 != 0, i&4 != 0
		consumers := &vanishingConsumers{busy: busy, vanished: make(chan struct{}), noticed: make(chan struct{})}
		network := &certs.Network{}
		if withTLS {
			network.Certs = secure
		}
		a := newAPI(t, func(cfg *httpapiConfig) { cfg.Consumers = consumers })
		tcp, err := net.Dial("tcp", a.serveOn(network.Listen("127.0.0.1:0")))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tcp.Close() })
		conn, header, status := tcp, "", 200
		if withTLS {
			conn = tls.Client(tcp, &tls.Config{InsecureSkipVerify: true})
		}
		if upgraded {
			header, status = "Upgrade: "+wire.ConsumeProtocol+"\r\n", 101
		}
		fmt.Fprintf(conn, "GET /v1/consume?source=cam HTTP/1.1\r\nHost: localhost\r\n%s\r\n", header)
		response(t, bufio.NewReader(conn), status)
		err = vanish(tcp.(*net.TCPConn))
		if close(consumers.vanished); err != nil {
			t.Fatal(err)
		}
		waits.Go(func() {
			start := time.Now()
			select {
			case <-consumers.noticed:
				t.Logf("busy %v, upgraded %v, TLS %v: noticed after %v", busy, upgraded, withTLS, time.Since(start))
			case <-time.After(time.Minute):
				t.Errorf("busy %v, upgraded %v, TLS %v: not noticed", busy, upgraded, withTLS)
			}
		})
	}
}
