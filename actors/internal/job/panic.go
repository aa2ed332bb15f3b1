package job

import (
	"fmt"
	"log/slog"
	"runtime/debug"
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
