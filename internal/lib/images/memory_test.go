package images_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/test/testkit/picturetest"
)

var errNoMemory = errors.New("no memory")

// strictMemory counts buffers, limits their size and overwrites the released ones.
type strictMemory struct{ limit, buffers int }

func (m *strictMemory) Grow(b []byte, n int) ([]byte, error) {
	if n > m.limit {
		return nil, errNoMemory
	}
	next := append(make([]byte, 0, min(2*n, m.limit)), b...)
	if m.buffers++; b != nil {
		m.Release(b)
	}
	return next, nil
}

func (m *strictMemory) Release(b []byte) {
	m.buffers--
	clear(b[:cap(b)])
}

// scan returns copies of the pictures in r, and the final error.
func (m *strictMemory) scan(r io.Reader, max int) (all [][]byte, err error) {
	s := images.NewScannerIn(r, max, m)
	defer s.Close()
	for {
		img, err := s.Next()
		if err == nil {
			all = append(all, bytes.Clone(img.Data))
			m.Release(img.Data)
		} else if !images.Skipped(err) {
			return all, err
		}
	}
}

// onRead is an empty reader that calls a function.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

const emptyVideo = "\x00\x00\x00\x10ftypisom0000"

func TestIdleStreamHoldsNoMemory(t *testing.T) {
	photo := encode(t, images.JPEG, 40, 30)
	for _, trailer := range []string{"", "\r\n--x\r\n", emptyVideo + emptyVideo, emptyVideo + emptyVideo + "\r\n", emptyVideo + "\r\n--a-boundary-as-long-as-those-of-browsers\r\n"} {
		m := &strictMemory{limit: 1 << 20}
		idle := onRead(func() {
			if m.buffers != 0 {
				t.Errorf("after %q: %d buffers are held", trailer, m.buffers)
			}
		})
		got, err := m.scan(io.MultiReader(bytes.NewReader(slices.Concat(photo, []byte(trailer))), idle, bytes.NewReader(photo)), 0)
		if err != io.EOF || !slices.EqualFunc(got, [][]byte{photo, photo}, bytes.Equal) {
			t.Errorf("after %q: %d pictures, %v", trailer, len(got), err)
		}
	}
}

// Erased flash memory reads as 0xff, which is also the fill byte of JPEG.
func TestFillBytesCountTowardsTheSizeLimit(t *testing.T) {
	photo := encode(t, images.JPEG, 40, 30)
	m := &strictMemory{limit: 200 << 10}
	stream := slices.Concat(photo[:len(photo)-2], bytes.Repeat([]byte{0xff}, 1<<20), photo)
	if got, err := m.scan(bytes.NewReader(stream), 100<<10); err != io.EOF || len(got) != 1 || !bytes.Equal(got[0], photo) {
		t.Errorf("%d pictures, %v", len(got), err)
	}
}

func TestMemoryErrorDoesNotTruncateGainMap(t *testing.T) {
	photo := picturetest.HDR(8, 8)
	photo = slices.Concat(photo[:2], []byte("\xff\xfe\x80\x02"), make([]byte, 0x8000), photo[2:]) // a long comment
	m := &strictMemory{limit: len(photo) - 1}
	if got, err := m.scan(bytes.NewReader(photo), 0); len(got) != 0 || err != errNoMemory || m.buffers != 0 {
		t.Errorf("%d pictures, %d buffers, %v", len(got), m.buffers, err)
	}
}

// A pause in the input may release the window at any point.
func FuzzScannerMemory(f *testing.F) {
	for _, format := range formats {
		one := encode(f, format, 4, 4)
		f.Add(slices.Concat(one, []byte(emptyVideo), one[:len(one)/2], picturetest.HDR(8, 8)), uint16(len(one)+20), uint16(900))
	}
	f.Fuzz(func(t *testing.T, b []byte, pause, max uint16) {
		m, at := &strictMemory{limit: 1 << 20}, min(int(pause), len(b))
		got, _ := m.scan(io.MultiReader(bytes.NewReader(b[:at]), bytes.NewReader(b[at:])), 1+int(max))
		if m.buffers != 0 || slices.ContainsFunc(got, func(picture []byte) bool { return !bytes.Contains(b, picture) }) {
			t.Errorf("%d buffers remain after the pictures %q", m.buffers, got)
		}
	})
}
