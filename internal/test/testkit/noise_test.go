package testkit

import (
	"bytes"
	"compress/gzip"
	"slices"
	"testing"
	"testing/iotest"
)

func TestReaderGivesTheBytesInPiecesOfAnySize(t *testing.T) {
	if err := iotest.TestReader(NoiseReader("a", 1001), Noise("a", 1001)); err != nil {
		t.Error(err)
	}
}

// Tests notice a swapped or repeated chunk only if no two are alike.
func TestBytesNeverRepeat(t *testing.T) {
	all := slices.Concat(Noise("a", 8000), Noise("b", 8000))
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	w.Write(all)
	w.Close()
	if packed.Len() < len(all) {
		t.Errorf("%d bytes compress to %d", len(all), packed.Len())
	}
}
