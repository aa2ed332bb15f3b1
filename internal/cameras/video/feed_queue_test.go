package video

import (
	"io"
	"testing"
)

func TestStillQueueRefusesStillsWhileDecoderDoesNotRead(t *testing.T) {
	t.Parallel()
	for size, most := range map[int]int{1: maxQueuedStills + 1, maxQueuedBytes / 4: 4} {
		ffmpeg, stdin := io.Pipe()
		q := startStillQueue(NewStillWriter(stdin, "jpeg"))
		still := Still{Format: "jpeg", Data: make([]byte, size)}

		taken := 0
		for range most + 2 {
			if added, _ := q.add(still); added {
				taken++
			}
		}
		ffmpeg.Close()
		q.close()

		if taken > most || taken < most-1 {
			t.Errorf("got %d stills of %d bytes into the queue, want %d, or one less", taken, size, most)
		}
	}
}
