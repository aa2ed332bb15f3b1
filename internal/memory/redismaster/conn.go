package redismaster

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/framedb/framedb/internal/memory/resp"
)

// Conn is a pooled connection.
type Conn struct {
	*resp.Conn
	Broken bool   // has unread replies and must not be reused
	socket string // "" is TCP

	prepared *Library // see Library.Prepare
}

// WithContext runs op with a timeout and interrupts it when ctx ends.
func (cn *Conn) WithContext(ctx context.Context, op func() error) error {
	end := cn.Within(ctx, StallTimeout)
	err := op()
	if !end() {
		cn.Broken = true
		if err == nil {
			err = ctx.Err()
		}
	}
	return err
}

// Replies flushes the buffered commands and reads n replies. It returns the first error
// reply as its error.
func (cn *Conn) Replies(n int) ([]any, error) {
	if err := cn.Flush(); err != nil {
		return nil, err
	}
	all := make([]any, n)
	var failed error
	for i := range all {
		reply, err := cn.Reply(MaxReply)
		if err != nil && !IsErrorReply(err) {
			return nil, err
		}
		if err != nil && failed == nil {
			failed = err
		}
		all[i] = reply
	}
	return all, failed
}

// IsErrorReply reports whether err is an error reply, which leaves the connection usable.
func IsErrorReply(err error) bool {
	var e resp.Error
	return errors.As(err, &e)
}

// MaxReply bounds a string in a reply. The longest strings are queue entries.
const MaxReply = 64 << 20

// Read runs a read-only command.
func (c *Client) Read(ctx context.Context, command ...string) (reply any, err error) {
	err = c.Do(ctx, true, func(cn *Conn) error {
		return cn.WithContext(ctx, func() (err error) {
			cn.Command(command...)
			if err = cn.Flush(); err == nil {
				reply, err = cn.Reply(MaxReply)
			}
			return err
		})
	})
	return reply, err
}

// Strings converts an array reply of strings and integers to strings.
func Strings(reply any) []string {
	list, _ := reply.([]any)
	all := make([]string, len(list))
	for i, v := range list {
		switch v := v.(type) {
		case string:
			all[i] = v
		case int64:
			all[i] = strconv.FormatInt(v, 10)
		}
	}
	return all
}

// Bool formats a flag for a Lua function.
func Bool(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

// Milliseconds formats a duration for Redis.
func Milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }
