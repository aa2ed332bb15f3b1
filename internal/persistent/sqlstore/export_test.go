package sqlstore

import (
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// SetAnswerLimit sets how long an attempt must have lasted to count as timed out.
func (b *Backend) SetAnswerLimit(d time.Duration) { b.answerLimit = d }

// DelayClock acts as if the latest reading of the server's clock had taken so long to arrive.
func (b *Backend) DelayClock(d time.Duration) {
	b.clock.reading.Store(&clockReading{time.Now().Add(-d).UnixMilli(), time.Now()})
}

// WaitingInserts returns the number of puts that wait for a shared transaction.
func (b *Backend) WaitingInserts() int {
	b.inserts.mu.Lock()
	defer b.inserts.mu.Unlock()
	return len(b.inserts.waiting)
}

// OnTiKV reports whether puts ask TiKV for its space.
func (b *Backend) OnTiKV() bool { return b.limits.onTiKV }

// NewRecords returns the record of a new body of one block for each key.
func NewRecords(keys []objects.Key) (records []Record) {
	for _, key := range keys {
		m := meta{version: newVersion(), size: bodies.BlockSize, chunks: 1, chunkSize: extentSize}
		records = append(records, Record{key: key, meta: m, sums: make([]byte, bodies.SumSize)})
	}
	return records
}
