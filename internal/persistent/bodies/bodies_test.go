package bodies_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestNameSurvivesItsText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := bodies.Name(rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "name"))

		if got, err := bodies.ParseName(name.String()); err != nil || got != name {
			t.Fatalf("got %v and %v, want %v", got, err, name)
		}
	})
}

// A name becomes a path, so each has one spelling, and that has only digits.
func FuzzParseName(f *testing.F) {
	for _, text := range []string{"", strings.Repeat("0a", 16), strings.Repeat("0A", 16), strings.Repeat("0a", 17), strings.Repeat("../", 10) + "ab"} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		isName := len(text) == 32 && strings.Trim(text, "0123456789abcdef") == ""

		name, err := bodies.ParseName(text)
		if isName && (err != nil || name.String() != text) {
			t.Errorf("%q: got %v and %v, want that name", text, name, err)
		}
		if !isName && !errors.Is(err, wire.ErrInvalidArgument) {
			t.Errorf("%q: got %v, want a refusal", text, err)
		}
	})
}

func TestSumsDoNotDependOnTheWritesAndRevealEachBit(t *testing.T) {
	noise := testkit.Noise("sums", 3*bodies.BlockSize+1)
	sizes := rapid.OneOf(rapid.IntRange(1, len(noise)), rapid.SampledFrom([]int{bodies.BlockSize, 2 * bodies.BlockSize, len(noise)}))

	rapid.Check(t, func(t *rapid.T) {
		data := bytes.Clone(noise[:sizes.Draw(t, "size")])
		cut := rapid.IntRange(0, len(data)).Draw(t, "cut")

		var summer bodies.Summer
		summer.Write(data[:cut])
		summer.Write(data[cut:])
		sums := summer.Finish()

		blocks := (len(data) + bodies.BlockSize - 1) / bodies.BlockSize
		if len(sums) != blocks*bodies.SumSize || !bodies.Verify(data, sums) {
			t.Fatalf("got %d bytes of checksums for %d blocks, or they do not match", len(sums), blocks)
		}
		if bodies.Verify(data, sums[:len(sums)-1]) {
			t.Fatal("got a match without the last checksum")
		}

		data[rapid.IntRange(0, len(data)-1).Draw(t, "byte")] ^= 1
		if bodies.Verify(data, sums) {
			t.Fatal("got a match for changed bytes")
		}
	})
}
