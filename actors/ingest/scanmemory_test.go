package ingest

import (
	"bytes"
	"context"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/lib/images"
)

// The cut picture borrows memory beyond the budget, and the whole ones lie in its buffer.
func TestStreamRecoversWhileMemoryIsFull(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.MemoryBytes = 64 << 10 })
	stream := slices.Concat([]byte("P5 1000 1000 255\n"), make([]byte, 200_000), bytes.Repeat(picture(), 3))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := fx.service.FromImages(ctx, source, bytes.NewReader(stream), master, func(ingest.Result) error { return nil })
	if stored, failed := fx.metric("frames_total"), fx.metric("failed_frames_total"); err != nil || stored != 3 || failed != 1 {
		t.Errorf("%v stored, %v failed, %v", stored, failed, err)
	}
}

// A closed pool unmaps every released buffer, so a stale slice in the scanner crashes.
func TestScanningNeverUsesReleasedMemory(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	fx.service.memory.pool.close()
	var photo bytes.Buffer
	noise := image.NewGray(image.Rect(0, 0, 400, 400))
	rand.NewChaCha8([32]byte{}).Read(noise.Pix)
	if err := jpeg.Encode(&photo, noise, nil); err != nil {
		t.Fatal(err)
	}
	parts := [][]byte{photo.Bytes(), picture(), bitmap(50_000), bitmap(1_100_000), []byte("\x00\x00\x00\x10ftypisom0000")}
	random := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		var stream []byte
		for range 8 {
			part := parts[random.IntN(len(parts))]
			stream = append(stream, part[:min(len(part), random.IntN(3*len(part)))]...)
		}
		onHeap := images.NewScanner(bytes.NewReader(stream), 0)
		next, end := fx.service.picturesOf(t.Context(), bytes.NewReader(stream))
		for got, err := next(); err == nil; got, err = next() {
			want, bad := onHeap.Next()
			if (bad == nil) != (got.invalid == nil) || bad == nil && !bytes.Equal(got.frame.Sizes[0].Data, want.Data) {
				t.Fatalf("the pictures differ: %v, want %v", got.invalid, bad)
			}
			got.grant.Release()
		}
		end()
	}
	fx.memoryIsReleased()
}
