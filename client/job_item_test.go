package client

import (
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/framedb/framedb/client/wire"
)

func TestJobItemGoesOnThroughTheAgentIfItsFileFails(t *testing.T) {
	const text = "before, after"

	for _, verdict := range []error{nil, wire.ErrCorrupt, wire.ErrUnavailable} {
		file := io.MultiReader(strings.NewReader(text[:7]), iotest.ErrReader(syscall.EIO))
		r := &fileReader{from: io.NopCloser(file), getRest: func(off int64) (io.ReadCloser, error) {
			return io.NopCloser(strings.NewReader(text[off:])), verdict
		}}

		got, err := io.ReadAll(r)
		if !errors.Is(err, verdict) || (err == nil && string(got) != text) {
			t.Errorf("got %q and %v, want %q or the agent's error %v", got, err, text, verdict)
		}
	}
}
