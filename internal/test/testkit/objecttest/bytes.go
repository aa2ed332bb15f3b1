package objecttest

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"testing"
	"testing/iotest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func (e *env) sizes() []int64 {
	sizes := []int64{0, 1, 1000, 1 << 20, 64 << 20}
	for _, l := range e.Limits {
		sizes = append(sizes, l-1, l, l+1)
	}
	sizes = append(sizes, e.Largest)
	if os.Getenv("FRAMEDB_TEST_LARGE") != "" {
		sizes = append(sizes, 1<<30)
	}
	return sizes
}

// testRoundTrip streams objects and compares checksums, so it buffers none.
func testRoundTrip(t *testing.T, e *env) {
	for i, n := range e.sizes() {
		opts := objects.PutOptions{}
		if i%2 == 0 {
			opts.Size = &n
		}
		seed := fmt.Sprint(n)
		var body io.Reader = testkit.NoiseReader(seed, n)
		if i%3 == 0 {
			body = iotest.DataErrReader(body)
		}
		put, err := e.Put(e.ctx, "o", body, opts)
		if err != nil || put.Size != n {
			t.Fatalf("put %d bytes: %+v, %v", n, put, err)
		}
		r, err := e.Get(e.ctx, "o", objects.GetOptions{})
		if err != nil {
			t.Fatalf("get %d bytes: %v", n, err)
		}
		got, want := sha256.New(), sha256.New()
		io.Copy(want, testkit.NoiseReader(seed, n))
		if m, err := io.Copy(got, r); m != n || err != nil || !bytes.Equal(got.Sum(nil), want.Sum(nil)) {
			t.Errorf("got %d of %d bytes, same: %v, error %v", m, n, bytes.Equal(got.Sum(nil), want.Sum(nil)), err)
		}
		if info := r.Info(); info.Sum != put.Sum || info.Size != n || info.Foreign {
			t.Errorf("get says %+v, put said %+v", info, put)
		}
		if _, err := r.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("behind the end: %v", err)
		}
		r.Close()
	}
	e.clean(t)
}

func testRanges(t *testing.T, e *env) {
	for _, size := range []int64{0, 1000, e.Largest} {
		data := testkit.Noise("r", size)
		e.put(t, "o", data, objects.PutOptions{})
		for _, c := range []struct{ off, n, from, to int64 }{
			{0, -1, 0, size}, {0, size + 5, 0, size}, {1, 3, 1, 4}, {-5, -1, size - 5, size}, {-5, 2, size - 5, size - 3},
			{-size - 9, 7, 0, 7}, {size - 1, 1, size - 1, size}, {1<<20 - 1, 2, 1<<20 - 1, 1<<20 + 1},
			{size / 3, size / 2, size / 3, size/3 + size/2}, {size, 0, size, size},
		} {
			r, err := e.Get(e.ctx, "o", objects.GetOptions{Range: &objects.Range{Offset: c.off, Length: c.n}})
			if c.from < 0 || c.to > size || c.from >= size && c.n != 0 {
				if err == nil {
					_, n := r.Section()
					r.Close()
					if n > size || size > 5 {
						t.Errorf("range %d+%d of %d bytes is taken", c.off, c.n, size)
					}
				} else {
					wantCode(t, "range", err, wire.CodeRange)
				}
				continue
			}
			if err != nil {
				t.Errorf("range %d+%d of %d bytes: %v", c.off, c.n, size, err)
				continue
			}
			got, err := io.ReadAll(r)
			if err != nil || !bytes.Equal(got, data[c.from:c.to]) {
				t.Errorf("range %d+%d of %d bytes: %d bytes, %v", c.off, c.n, size, len(got), err)
			}
			r.Close()
		}
	}
}

func testReplace(t *testing.T, e *env) {
	sizes := []int64{10, e.Largest, 20, 0, e.Largest - 1, e.Largest, 5}
	var created time.Time
	for i, n := range sizes {
		data := testkit.Noise(fmt.Sprint(i), n)
		info := e.put(t, "o", data, objects.PutOptions{})
		e.expect(t, "o", data)
		if i == 0 {
			created = info.Created
		}
		if !info.Created.Equal(created) || info.Modified.Before(created) {
			t.Errorf("created %v, modified %v; want created %v", info.Created, info.Modified, created)
		}
	}
	e.clean(t)
	e.expect(t, "o", testkit.Noise("6", 5))
}
