package storage

import (
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// progressLog notes a transfer's bytes at each write.
type progressLog struct {
	transfer *transfer
	seen     []int64
}

func (l *progressLog) Write(p []byte) (int, error) {
	l.seen = append(l.seen, l.transfer.bytes)
	return len(p), nil
}

func TestTransferShowsTheReadingOfALocalFile(t *testing.T) {
	t.Parallel()
	log := &progressLog{transfer: &transfer{bytes: 10}}

	file := iotest.OneByteReader(strings.NewReader("abc"))
	if n, err := log.transfer.preview(log, file); n != 3 || err != nil {
		t.Errorf("got %d bytes and %v, want 3", n, err)
	}
	if !slices.Equal(log.seen, []int64{11, 12, 13}) || log.transfer.bytes != 10 {
		t.Errorf("got the progress %v and then %d, want 11 to 13 and then 10", log.seen, log.transfer.bytes)
	}
}
