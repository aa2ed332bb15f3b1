package redismaster

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// NewGoRedis returns a go-redis client that closes a connection whose login has failed.
// opts needs a Dialer and DisableIdentity. Its OnConnect may send ROLE and INFO.
//
// go-redis 9.22 leaves such a connection to the garbage collector, whether the password was
// refused, the server did not answer, or OnConnect failed. 9.23 closes it.
func NewGoRedis(opts redis.Options) *redis.Client {
	// Without an endpoint type, redis.NewClient looks up the host's name and waits up to 2 s for the answer.
	opts.MaintNotificationsConfig = &maintnotifications.Config{
		Mode:         maintnotifications.ModeDisabled,
		EndpointType: maintnotifications.EndpointTypeNone,
	}

	dial := opts.Dialer
	opts.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if s, ok := conn.(socket); ok && err == nil {
			return &loginConn{socket: s}, nil
		}
		return conn, err
	}

	if check := opts.OnConnect; check != nil {
		opts.OnConnect = func(ctx context.Context, cn *redis.Conn) error {
			err := check(ctx, cn)
			if err != nil {
				// Only a command can reach the socket from here. loginConn closes it on QUIT.
				cn.Do(ctx, "QUIT")
			}
			return err
		}
	}

	return redis.NewClient(&opts)
}

// socket is a connection with a descriptor, through which go-redis checks an idle connection.
type socket interface {
	net.Conn
	syscall.Conn
}

// The states of a loginConn.
const (
	loginIdle        int32 = iota // no reply is outstanding
	loginAwaitsReply              // an error reply does not end the login: AUTH follows a refused HELLO
	loginAwaitsAuth               // an error reply ends the login
	loginDone
)

// loginConn closes itself if its login fails. The login lasts until the first other command;
// from then on, go-redis closes the connection as it should.
type loginConn struct {
	socket
	state atomic.Int32 // a subscriber reads and writes concurrently
}

// Write notes which reply the login waits for. go-redis writes each short command in one call.
func (c *loginConn) Write(p []byte) (int, error) {
	if c.state.Load() == loginDone {
		return c.socket.Write(p)
	}

	switch commandName(p) {
	case "HELLO", "ROLE", "INFO":
		c.state.Store(loginAwaitsReply)
	case "AUTH":
		c.state.Store(loginAwaitsAuth)
	case "QUIT":
		c.Close()
	default:
		c.state.Store(loginDone)
	}

	n, err := c.socket.Write(p)
	if err != nil {
		c.Close()
	}

	return n, err
}

// Read closes the connection if a reply of the login is missing, or if it refuses the password.
// The refusal itself is still returned.
func (c *loginConn) Read(p []byte) (int, error) {
	state := c.state.Load()
	n, err := c.socket.Read(p)
	if state == loginIdle || state == loginDone {
		return n, err
	}

	refused := state == loginAwaitsAuth && n > 0 && p[0] == '-'
	if err != nil || refused {
		c.Close()
	}

	c.state.CompareAndSwap(state, loginIdle)

	return n, err
}

// commandName returns the name of the first command in a request, such as "*1\r\n$4\r\nping\r\n",
// in upper case.
func commandName(request []byte) string {
	lines := bytes.SplitN(request, []byte("\r\n"), 4)
	if len(lines) < 4 {
		return ""
	}

	return strings.ToUpper(string(lines[2]))
}
