package objects

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestSourceLendsOnlyAWholeObjectInMemory(t *testing.T) {
	t.Parallel()
	data := []byte("abc")

	src := newSource(bytes.NewReader(data), PutOptions{})
	if got, err := src.ReadInPlace(3); err != nil || len(got) != 3 || &got[0] != &data[0] || src.Sum() != SumOf(data) {
		t.Errorf("got %q and %v, want the caller's own bytes, and their checksum", got, err)
	}

	begun := newSource(bytes.NewReader(data), PutOptions{})
	begun.Read(make([]byte, 1))
	for want, src := range map[string]*Source{
		"abc": newSource(bytes.NewReader(data), PutOptions{}),
		"ab":  newSource(bytes.NewBuffer(data[:2]), PutOptions{}),
		"bc":  begun,
	} {
		got, err := src.ReadInPlace(2)
		if rest, _ := io.ReadAll(src); got != nil || err != nil || string(rest) != want {
			t.Errorf("got %q and %v, and then %q; want nothing, and then %q", got, err, rest, want)
		}
	}
}

func TestSourceChecksWhatItLends(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		opts PutOptions
		want error
	}{
		{PutOptions{Size: new(int64(2))}, wire.ErrInvalidArgument},
		{PutOptions{Size: new(int64(4))}, wire.ErrInvalidArgument},
		{PutOptions{Checksum: &Sum{1}}, wire.ErrChecksum},
	} {
		if got, err := newSource(bytes.NewReader([]byte("abc")), c.opts).ReadInPlace(9); got != nil || !errors.Is(err, c.want) {
			t.Errorf("got %q and %v, want %v", got, err, c.want)
		}
	}
}
