package agenttest

import (
	"bytes"
	"strings"
	"sync"
	"sync/atomic"
)

// Log keeps what an agent or a command prints. It is safe for concurrent use.
type Log struct {
	mu  sync.Mutex
	buf []byte
}

// Beyond twice keptBytes, the log keeps its last keptBytes. String returns at most shownBytes.
const (
	keptBytes  = 8 << 20
	shownBytes = 32 << 10
)

func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf = append(l.buf, p...)
	if len(l.buf) > 2*keptBytes {
		l.buf = bytes.Clone(l.buf[len(l.buf)-keptBytes:])
	}
	return len(p), nil
}

// Mark writes a line that separates what [Log.Since] searches from what came before.
func (l *Log) Mark() { l.Write([]byte(mark)) }

const mark = "--- mark ---\n"

// Since reports whether the log has the text after the last [Log.Mark].
func (l *Log) Since(text string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Contains(l.buf[bytes.LastIndex(l.buf, []byte(mark))+1:], []byte(text))
}

// All returns all that the log has kept.
func (l *Log) All() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.buf)
}

// String returns the end of the log, without the request lines.
func (l *Log) String() string {
	var shown []byte
	for line := range strings.Lines(l.All()) {
		if !strings.Contains(line, "msg=request") {
			shown = append(shown, line...)
		}
	}
	return string(shown[max(0, len(shown)-shownBytes):])
}

// Injected begins the value of a panic that a test causes on purpose. It is no crash if the agent survives it.
const Injected = "injected into "

// crash returns the report of a race, a fatal error or a panic, even if the agent has contained
// the panic or was restarted since.
func (l *Log) crash() string {
	rest := l.All()
	for line := range strings.Lines(rest) {
		has := func(text string) bool { return strings.Contains(line, text) }
		contained := has(" panic=") || has(" panic.value=") || has(`"panic":`)
		if has("DATA RACE") || has("panic:") || strings.HasPrefix(line, "fatal error:") || contained && !has(Injected) {
			return rest[:min(len(rest), shownBytes)]
		}
		rest = rest[len(line):]
	}
	return ""
}

// readyWatch passes the output of one start to the log, and notices the line that says "ready".
type readyWatch struct {
	log     *Log
	partial []byte // the last line, while it is incomplete
	seen    atomic.Bool
}

func (w *readyWatch) Write(p []byte) (int, error) {
	w.log.Write(p)
	if w.seen.Load() {
		return len(p), nil
	}

	text := append(w.partial, p...)
	w.partial = text[bytes.LastIndexByte(text, '\n')+1:]
	w.seen.Store(bytes.Contains(text, []byte(" msg=ready ")) || bytes.Contains(text, []byte(`"msg":"ready"`)))
	return len(p), nil
}
