package noisetest

import (
	"bytes"
	"compress/gzip"
	"slices"
	"testing"
	"testing/iotest"
)

func TestReaderGivesTheBytesInPiecesOfAnySize(t *testing.T) {
	if err := iotest.TestReader(Reader("a", 1001), Bytes("a", 1001)); err != nil {
		t.Error(err)
	}
}

// Tests notice a swapped or repeated chunk only if no two are alike.
func TestBytesNeverRepeat(t *testing.T) {
	all := slices.Concat(Bytes("a", 8000), Bytes("b", 8000))
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write(all)
	w.Close()
	if packed.Len() < len(all) {
		t.Errorf("%d bytes compress to %d", len(all), packed.Len())
	}
}
