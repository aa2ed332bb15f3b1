package recording

import (
	"bytes"
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// A search reads this many segments at once, or fewer if they have more than aheadBytes. The database
// then answers for one segment while the lines of another are parsed.
const (
	aheadSegments = 4
	aheadBytes    = 4 << 20
)

// matches are the lines of one segment that a search wants. lines and err are valid once done is closed.
type matches struct {
	segment  *Segment
	replaced []wire.Period // by the results of a job
	done     chan struct{}
	lines    []timedLine
	err      error
}

type timedLine struct {
	at   time.Time
	text []byte
}

// eachMatches calls f for the segments in the order of their starts, with the lines that have the label.
func (r *Results) eachMatches(ctx context.Context, label string, f func(*matches) error) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var queue []*matches
	var queuedBytes int64
	finishOldest := func() error {
		m := queue[0]
		queue[0] = nil
		queue = queue[1:]
		queuedBytes -= m.segment.Bytes

		<-m.done
		if m.err != nil {
			return m.err
		}
		return f(m)
	}

	err := r.eachSegment(ctx, func(s *Segment, replaced []wire.Period) error {
		m := &matches{segment: s, replaced: replaced, done: make(chan struct{})}
		reading.Go(func() { r.readMatches(ctx, m, label) })
		queue = append(queue, m)
		queuedBytes += s.Bytes

		for len(queue) >= aheadSegments || queuedBytes > aheadBytes {
			if err := finishOldest(); err != nil {
				return err
			}
		}
		return nil
	})
	for err == nil && len(queue) > 0 {
		err = finishOldest()
	}
	return err
}

func (r *Results) readMatches(ctx context.Context, m *matches, label string) {
	defer close(m.done)

	keep := func(at time.Time, line []byte) error {
		isReplaced := slices.ContainsFunc(m.replaced, func(p wire.Period) bool { return inPeriod(at, p) })
		if inPeriod(at, r.period) && !isReplaced && (label == "" || hasLabel(line, label)) {
			m.lines = append(m.lines, timedLine{at, bytes.Clone(line)})
		}
		return nil
	}
	reader := Reader{Store: r.store}
	m.err = reader.read(ctx, m.segment, func(data io.Reader) error { return eachLine(data, keep) })
}
