package cluster

import (
	"errors"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

var errAlone = errors.New("this agent has no port for gossip")

// closedTransport is the transport of Config.Alone. Nothing arrives, and nothing can be sent.
type closedTransport struct{}

var _ memberlist.Transport = closedTransport{}

func (closedTransport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.IPv4(127, 0, 0, 1), 0, nil
}

func (closedTransport) WriteTo([]byte, string) (time.Time, error)           { return time.Time{}, errAlone }
func (closedTransport) DialTimeout(string, time.Duration) (net.Conn, error) { return nil, errAlone }
func (closedTransport) PacketCh() <-chan *memberlist.Packet                 { return nil }
func (closedTransport) StreamCh() <-chan net.Conn                           { return nil }
func (closedTransport) Shutdown() error                                     { return nil }
