package fanout

import (
	"cmp"
	"context"
	"errors"
	"io"
	"sync"
)

var errEndedEarly = errors.New("a writer has ended before its stream")

// lane is the goroutine of one Writer, with the pipe that it reads.
type lane struct {
	index  int
	ctx    context.Context
	cancel context.CancelCauseFunc

	in  *io.PipeWriter
	out *io.PipeReader

	beginOnce sync.Once
	begun     chan struct{}
	ended     chan struct{}
	err       error // set before ended is closed
}

func start(ctx context.Context, index int, write Writer) *lane {
	l := &lane{index: index, begun: make(chan struct{}), ended: make(chan struct{})}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.out, l.in = io.Pipe()

	// A send must not outlast ctx, even if the writer hangs.
	context.AfterFunc(l.ctx, func() { l.in.CloseWithError(context.Cause(l.ctx)) })

	go func() {
		defer close(l.ended)
		l.err = write(l.ctx, l)
		l.out.CloseWithError(cmp.Or(l.err, errEndedEarly))
	}()
	return l
}

// Read is what the Writer calls.
func (l *lane) Read(p []byte) (int, error) {
	l.beginOnce.Do(func() { close(l.begun) })
	return l.out.Read(p)
}

func (l *lane) drop(cause error) { l.cancel(cause) }

func (l *lane) awaitFirstRead() error {
	select {
	case <-l.begun:
		return nil
	case <-l.ended:
		return cmp.Or(l.err, errEndedEarly)
	case <-l.ctx.Done():
		return context.Cause(l.ctx)
	}
}

// send returns when the Writer has copied all of piece, or can no longer read it.
func (l *lane) send(piece []byte) error {
	_, err := l.in.Write(piece)
	return err
}

func (l *lane) awaitEnd() error {
	l.in.Close()

	select {
	case <-l.ended:
		return l.err
	case <-l.ctx.Done():
		return context.Cause(l.ctx)
	}
}
