package agenttest

import (
	"bytes"
	"sync"
)

// Log keeps an agent's log, without the request lines.
type Log struct {
	mu  sync.Mutex
	buf []byte
}

// Beyond twice keptBytes, the log keeps its last keptBytes. String returns at most shownBytes.
const (
	keptBytes  = 1 << 20
	shownBytes = 32 << 10
)

func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for line := range bytes.Lines(p) {
		if !bytes.Contains(line, []byte("msg=request")) {
			l.buf = append(l.buf, line...)
		}
	}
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

// String returns the end of the log.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return string(l.buf[max(0, len(l.buf)-shownBytes):])
}
