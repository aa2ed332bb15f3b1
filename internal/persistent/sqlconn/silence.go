package sqlconn

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-sql-driver/mysql"
)

// IsConnectionError reports whether err means that a connection could not be made, broke or timed out.
func IsConnectionError(err error) bool {
	_, fromNetwork := errors.AsType[*net.OpError](err)
	return fromNetwork || errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, driver.ErrBadConn)
}

// LimitLogins returns a connector that waits at most limit for a login. The driver's dial timeout does
// not cover that, and the kernel accepts connections even for a frozen server.
//
// After a login has timed out, further ones fail at once for a tenth of limit. database/sql connects
// for its waiting callers one at a time, so the n-th would otherwise wait for n timeouts.
func LimitLogins(c driver.Connector, limit time.Duration) driver.Connector {
	return &limitedConnector{Connector: c, limit: limit}
}

type limitedConnector struct {
	driver.Connector
	limit    time.Duration
	timedOut atomic.Pointer[time.Time] // when the last login did; nil if none has
}

func (c *limitedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	if last := c.timedOut.Load(); last != nil && time.Since(*last) < c.limit/10 {
		return nil, c.errSilent()
	}

	login, cancel := context.WithTimeout(ctx, c.limit)
	defer cancel()

	conn, err := c.Connector.Connect(login)
	if err == nil || login.Err() == nil || ctx.Err() != nil {
		return conn, err
	}

	now := time.Now()
	c.timedOut.Store(&now)
	return nil, c.errSilent()
}

// errSilent is a dial error, because no statement was sent.
func (c *limitedConnector) errSilent() error {
	return &net.OpError{Op: "dial", Net: "mysql", Err: fmt.Errorf("no answer to the login within %v", c.limit)}
}
