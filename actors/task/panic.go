package task

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// Panic is a recovered panic, with the stack of the goroutine in which it began.
type Panic struct {
	Value any
	Stack []byte
}

var _ slog.LogValuer = (*Panic)(nil)

// Error returns the panic's value as text.
func (p *Panic) Error() string { return fmt.Sprint(p.Value) }

// LogValue adds the stack to log messages.
func (p *Panic) LogValue() slog.Value {
	return slog.GroupValue(slog.String("value", p.Error()), slog.String("stack", string(p.Stack)))
}

// Catch calls f and returns its panic, or nil. A Panic that was raised again keeps its
// original stack.
func Catch(f func()) (caught *Panic) {
	defer func() {
		switch value := recover().(type) {
		case nil:
		case *Panic:
			caught = value
		default:
			caught = &Panic{Value: value, Stack: debug.Stack()}
		}
	}()
	f()
	return nil
}

// Fatal ends the process with a recovered panic. It is for state that many connections
// share and that cannot be trusted afterwards. No caller can recover from it.
func Fatal(value any) {
	stack := debug.Stack()
	go func() { panic(fmt.Sprintf("%v\n\n%s", value, stack)) }()
	select {}
}

// Repeat calls f until it returns without a panic. After a panic it calls crashed and waits
// for pause. It reports false if ctx ended during that pause.
//
// It is for work that one actor does for many sources or connections, so that a panic stops
// only one of them.
func Repeat(ctx context.Context, pause time.Duration, f func(context.Context), crashed func(*Panic)) bool {
	for {
		p := Catch(func() { f(ctx) })
		if p == nil {
			return true
		}
		if crashed(p); !retry.Sleep(ctx, pause) {
			return false
		}
	}
}
