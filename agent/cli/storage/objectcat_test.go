package storage

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestCatGivesATerminalOnlyText(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		object io.Reader
		want   string
		err    error
	}{
		{iotest.OneByteReader(strings.NewReader("größe\t1\r\n")), "größe\t1\n", nil},
		{strings.NewReader("\x1b[2J\u009b\x9b"), `\x1b[2J\u009b` + "\ufffd", nil},
		{strings.NewReader("PNG\x00"), "", errBinary},
		{iotest.ErrReader(io.ErrUnexpectedEOF), "", io.ErrUnexpectedEOF},
	} {
		var got strings.Builder
		if err := printText(&got, c.object); !errors.Is(err, c.err) || got.String() != c.want {
			t.Errorf("got %q and %v, want %q and %v", &got, err, c.want, c.err)
		}
	}
}
