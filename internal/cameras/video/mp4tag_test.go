package video

import (
	"bytes"
	"testing"
)

func FuzzMP4TagKeepsLength(f *testing.F) {
	f.Add([]byte("hev1hvcC"+string(make([]byte, 22))+"\x02\x20\x00\x01\x00\x01a\x21\x00\x01\xff\xff"), uint8(3))
	f.Fuzz(func(t *testing.T, header []byte, step uint8) {
		var out bytes.Buffer
		w := &headerWriter{out: &out, edit: func(header []byte) {
			tagAsHVC1(header)
			setRotation(header, 90)
		}}
		mp4 := string(header) + "mvex, and hev1hvcC in the video"
		for in := bytes.NewBufferString(mp4); in.Len() > 0; {
			w.Write(in.Next(int(step) + 1))
		}

		if out.Len() != len(mp4) {
			t.Errorf("got %d bytes, want %d", out.Len(), len(mp4))
		}
	})
}
