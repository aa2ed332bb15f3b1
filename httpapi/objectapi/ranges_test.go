package objectapi

import (
	"errors"
	"io"
	"testing"
)

func TestRangesEndAtTheLimitAndAfterClose(t *testing.T) {
	closed := &rangeReader{}
	closed.close()

	// Neither has a store, so neither can begin a download.
	for name, r := range map[string]io.ReaderAt{"at the limit": &rangeReader{spent: maxThumbnailRead}, "closed": closed} {
		if _, err := r.ReadAt(make([]byte, 1), 0); !errors.Is(err, errReadLimit) {
			t.Errorf("%s: got %v, want %v", name, err, errReadLimit)
		}
	}
}
