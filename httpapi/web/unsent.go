package web

import (
	"context"
	"os"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// AwaitSent waits until the socket of the request with this context has sent all that was
// written to it. It returns at once if the system cannot tell.
//
// Errors: the context's error, and os.ErrDeadlineExceeded after limit.
func AwaitSent(ctx context.Context, limit time.Duration) error {
	socket, known := ctx.Value(socketKey{}).(syscall.Conn)
	deadline := time.Now().Add(limit)
	for pause := retry.NewBackoff(time.Millisecond/4, 20*time.Millisecond); known && unsentBytes(socket) > 0; {
		if pause.Sleep(ctx); ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Now().After(deadline) {
			return os.ErrDeadlineExceeded
		}
	}
	return nil
}
