package storage

import (
	"fmt"
	"testing"
)

func TestStreamsOfKeepsTheLimits(t *testing.T) {
	for size, want := range map[int64]string{0: "[1000 1000 500]", 4 << 10: "[1000 1000 500]", 5 << 10: "[819 819 819 43]"} {
		files := make([]source, 2500)
		for i := range files {
			files[i].size = size
		}

		var got []int
		for _, stream := range streamsOf(files) {
			got = append(got, len(stream))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("files of %d bytes: got streams of %v, want %s", size, got, want)
		}
	}
}
