package video

import (
	"bytes"
	"io"
	"testing"
)

func followChain(t *testing.T, format string, data []byte) (chainEnd, int64) {
	chunks, _ := chunkFormatOf(format)
	end, fault, err := chunks.follow(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
	if err != nil {
		t.Fatal(err)
	}
	return end, fault
}

func oneChunkOfEachFormat() map[string][]byte {
	return map[string][]byte{
		"mov": []byte("\x00\x00\x00\x18moof\x00\x00\x00\x10mfhd\x00\x00\x00\x00\x00\x00\x00\x01"),
		"avi": []byte("00dc\x03\x00\x00\x00abc\x00"),
		"ogg": []byte(oggSignature + "\x04" + string(make([]byte, 20)) + "\x01\x03abc"),
	}
}

func TestChainIsWholeOnlyWithEachChunk(t *testing.T) {
	for format, one := range oneChunkOfEachFormat() {
		whole := bytes.Repeat(one, 5)
		for n := range whole {
			if end, _ := followChain(t, format, whole[:n]); (end == chainWhole) != (n%len(one) == 0) {
				t.Errorf("%s: got the end %d for %d bytes in chunks of %d", format, end, n, len(one))
			}
		}

		for i, want := range []chainEnd{chainBroken, chainBroken, chainBroken, chainBroken, chainPadded} {
			data := bytes.Clone(whole)
			clear(data[i*len(one):][:len(one)])
			if end, fault := followChain(t, format, data); end != want || fault != int64(i*len(one)) {
				t.Errorf("%s without chunk %d: got the end %d at %d, want %d", format, i, end, fault, want)
			}
		}
	}
}

func FuzzChainEndsWithinItsFile(f *testing.F) {
	for _, one := range oneChunkOfEachFormat() {
		f.Add(bytes.Repeat(one, 3))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for format := range oneChunkOfEachFormat() {
			if _, fault := followChain(t, format, data); fault < 0 || fault > int64(len(data)) {
				t.Errorf("%s: got a fault at %d of %d bytes", format, fault, len(data))
			}
		}
	})
}
