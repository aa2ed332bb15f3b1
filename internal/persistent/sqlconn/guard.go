package sqlconn

import (
	"cmp"
	"context"
	"database/sql/driver"
	"fmt"
)

// Guard keeps connections from a server that has inherited the address of the intended one.
type Guard struct {
	// Check gets the @@datadir of each new connection. An error closes the connection.
	Check func(datadir string) error
	// Missed is called after each failure to connect, and must not block. Its error, if any, replaces that failure.
	Missed func() error
}

// Protect returns a connector whose connections have passed the guard. A nil guard returns c.
func (g *Guard) Protect(c driver.Connector) driver.Connector {
	if g == nil {
		return c
	}
	return guardedConnector{c, g}
}

type guardedConnector struct {
	driver.Connector
	guard *Guard
}

func (c guardedConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, cmp.Or(c.guard.Missed(), err)
	}

	if err := c.check(ctx, conn); err != nil {
		conn.Close()
		return nil, cmp.Or(c.guard.Missed(), err)
	}
	return conn, nil
}

func (c guardedConnector) check(ctx context.Context, conn driver.Conn) error {
	rows, err := conn.(driver.QueryerContext).QueryContext(ctx, "SELECT @@datadir", nil)
	if err != nil {
		return err
	}
	defer rows.Close()

	row := make([]driver.Value, 1)
	if err := rows.Next(row); err != nil {
		return err
	}

	datadir, _ := row[0].([]byte)
	if err := c.guard.Check(string(datadir)); err != nil {
		return fmt.Errorf("%w: %w", driver.ErrBadConn, err) // no statement was sent, so the call may be retried
	}
	return nil
}
