package ingest

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
)

// The cut picture borrows memory beyond the budget, and the whole ones lie in its buffer.
func TestAStreamRecoversWhileMemoryIsFull(t *testing.T) {
	t.Parallel()
	b := newBed(t, func(c *Config) { c.MemoryBytes = 64 << 10 })
	stream := slices.Concat([]byte("P5 1000 1000 255\n"), make([]byte, 200_000), bytes.Repeat(picture(), 3))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := b.service.FromImages(ctx, source, bytes.NewReader(stream), master, func(ingest.Result) error { return nil })
	if stored, failed := b.metric("frames_total"), b.metric("failed_frames_total"); err != nil || stored != 3 || failed != 1 {
		t.Errorf("%v stored, %v failed, %v", stored, failed, err)
	}
}
