package groups

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// consumer speaks the protocol itself. A client would reconnect and repeat requests on its own,
// and the model would not know what the agent has received.
type consumer struct {
	group *group
	hello wire.Consume
	node  *node
	conn  net.Conn
	in    *bufio.Reader
	held  []*delivery
	ends  []wire.RunEnd
}

func (c *consumer) String() string { return fmt.Sprintf("%s/%.4s", c.group.name, c.hello.Consumer) }

// transient reports whether clients repeat a request after this error.
func transient(err error) bool {
	return errors.Is(err, wire.ErrUnavailable) || errors.Is(err, wire.ErrOverloaded)
}

// retryTransient calls f until it succeeds or fails permanently.
func retryTransient(f func() error) (err error) {
	testkit.Try(testkit.PollTimeout, func() error {
		if err = f(); transient(err) {
			return err
		}
		return nil
	})
	return err
}

// connect joins the group at an agent, and then closes the previous connection.
func (c *consumer) connect(at *node) error {
	if previous := c.conn; previous != nil {
		defer previous.Close()
		c.hello.Resumed, c.hello.Held = true, ids(c.held)
	}
	c.node = at
	return retryTransient(func() (err error) {
		if c.conn, err = net.Dial("unix", at.Socket()); err != nil {
			return err
		}
		if err = c.greet(); err != nil {
			c.conn.Close()
		}
		return err
	})
}

func (c *consumer) greet() error {
	c.in = bufio.NewReader(c.conn)
	c.conn.SetDeadline(time.Now().Add(testkit.PollTimeout))
	fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: %s\r\n%s\r\n", wire.ConsumePath, wire.ConsumeProtocol, c.authorization())
	res, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusSwitchingProtocols {
		return wire.Errorf(wire.CodeUnavailable, "the upgrade got %s", res.Status)
	}
	var answer wire.Consuming
	if err := c.exchange(c.hello, &answer); err != nil || answer.Error == nil {
		return err
	}
	return answer.Error
}

func (c *consumer) send(message any) error {
	c.conn.SetDeadline(time.Now().Add(testkit.PollTimeout))
	line, err := json.Marshal(message)
	if err == nil {
		_, err = c.conn.Write(slices.Concat(line, []byte("\n"), dataOf(message)))
	}
	return err
}

func (c *consumer) exchange(message, answer any) error {
	if err := c.send(message); err != nil {
		return err
	}
	line, err := c.in.ReadBytes('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, answer)
}

// received is a frame with its data.
type received struct {
	wire.ConsumedFrame
	data []byte
}

func (c *consumer) ask(r wire.ConsumeRequest) (answer wire.ConsumeAnswer, err error) {
	err = retryTransient(func() error {
		answer = wire.ConsumeAnswer{}
		if err := c.exchange(r, &answer); err != nil || answer.Error == nil {
			return err
		}
		return answer.Error
	})
	return answer, err
}

func (c *consumer) request(r wire.ConsumeRequest) (got []received, err error) {
	answer, err := c.ask(r)
	for _, end := range answer.Ended {
		if !slices.Contains(c.ends, end) { // ends are repeated after a reconnect
			c.ends = append(c.ends, end)
		}
	}
	for _, f := range answer.Frames {
		data := make([]byte, f.Length)
		if _, err := io.ReadFull(c.in, data); err != nil {
			return nil, err
		}
		got = append(got, received{f, data})
	}
	return got, err
}

func ids(list []*delivery) (all []string) {
	for _, d := range list {
		all = append(all, d.id)
	}
	return all
}
