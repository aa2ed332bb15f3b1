//go:build !race

package buckets_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

// The checksums of 64 MiB share a row.
func TestBodyWithSeveralRowsOfChecksums(t *testing.T) {
	testkit.Slow(t)
	const extent, size = 64 << 20, 64<<20 + 300_000
	b := buckettest.New(t, buckettest.StartDatabase(t))
	noError(t, buckettest.PutNoise(t.Context(), b.Store, "a", size))
	data := testkit.Noise("a", size)

	for _, part := range []objects.Range{
		{Offset: 0, Length: size}, {Offset: extent - 1, Length: 1}, {Offset: extent - 70_000, Length: 300_000},
		{Offset: extent, Length: 1}, {Offset: extent + 70_000, Length: 230_000},
	} {
		r, err := b.Get(t.Context(), "a", objects.GetOptions{Range: &part})
		noError(t, err)
		got, err := io.ReadAll(r)
		r.Close()

		if err != nil || !bytes.Equal(got, data[part.Offset:part.Offset+part.Length]) {
			t.Errorf("%+v: got %d bytes and %v, want those of the object", part, len(got), err)
		}
	}
}
