package objects

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
)

// sizeCase is a size, what a backend allows, and the error that must follow.
type sizeCase struct {
	name  string
	size  int64
	allow func(*Source) error
	want  error
}

func sizeCases() []sizeCase {
	rows := func(*Source) error { return nil }
	bucket := (*Source).AllowBucketSize

	return []sizeCase{
		{"rows at their limit", MaxSize, rows, nil},
		{"rows above their limit", MaxSize + 1, rows, wire.ErrTooLarge},
		{"a bucket at its limit", MaxBucketSize, bucket, nil},
		{"a bucket above its limit", MaxBucketSize + 1, bucket, wire.ErrTooLarge},
	}
}

func TestSourceRefusesAnAnnouncedSizeUnread(t *testing.T) {
	t.Parallel()
	for _, c := range sizeCases() {
		data := strings.NewReader("ab")
		src := newSource(data, PutOptions{Size: &c.size})

		err := c.allow(src)
		if err == nil {
			_, err = src.Read(make([]byte, 1))
		}

		if isUnread := data.Len() == 2; !errors.Is(err, c.want) || isUnread != (c.want != nil) {
			t.Errorf("%s: got %v with %d bytes left, want %v", c.name, err, data.Len(), c.want)
		}
	}
}

func TestSourceStopsAStreamAtItsLimit(t *testing.T) {
	t.Parallel()
	for _, c := range sizeCases() {
		src := newSource(strings.NewReader("a"), PutOptions{})
		if err := c.allow(src); err != nil {
			t.Fatalf("%s: got %v before the first byte, want nil", c.name, err)
		}

		src.n = c.size - 1 // as if all other bytes had passed
		if last, err := io.ReadAll(src); !errors.Is(err, c.want) || (len(last) == 0) != (c.want != nil) {
			t.Errorf("%s: got %q and %v, want %v", c.name, last, err, c.want)
		}
	}
}
