package video

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/lib/images"
)

// stalledContent keeps ffmpeg waiting until it is closed.
type stalledContent chan struct{}

func (c stalledContent) ReadAt([]byte, int64) (int, error) {
	<-c
	return 0, io.EOF
}

func TestPosterEndsAnFFmpegThatTakesTooMuchMemory(t *testing.T) {
	t.Parallel()
	content := make(stalledContent)
	defer close(content)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	if _, err := posterWithin(ctx, 1<<20, "", io.NewSectionReader(content, 0, 1000), 0); !errors.Is(err, images.ErrPosterMemory) {
		t.Errorf("got %v, want %v", err, images.ErrPosterMemory)
	}
}
