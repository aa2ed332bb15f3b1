package video

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// endOf decodes a file with this content, and returns the error after its frames.
func endOf(t *testing.T, data []byte) error {
	t.Helper()
	path := filepath.Join(t.TempDir(), "video")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := Probe(t.Context(), "", path)
	if err != nil {
		t.Fatal(err)
	}
	d, err := f.Decode(t.Context(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	for err == nil {
		_, err = d.Next()
	}
	return err
}

func noisy(t testing.TB, name string, args ...string) []byte {
	data, err := os.ReadFile(videotest.File(t, videotest.Spec{Name: name, Frames: 100, Filter: "noise=alls=20:allf=t", Args: args}))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestHoleInWMVIsReported(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	whole := noisy(t, "v.wmv", "-c:v", "wmv2", "-g", "1", "-q:v", "8")
	if err := endOf(t, whole); err != io.EOF {
		t.Fatalf("the whole file: %v", err)
	}
	const packet = 3200
	first := bytes.Index(whole, []byte("\x82\x00\x00"))
	zeroed := func(from, to int) []byte { return slices.Concat(whole[:from], make([]byte, to-from), whole[to:]) }
	for at := first; at+2*packet < len(whole); at += packet {
		if findHole("asf", bytes.NewReader(zeroed(at, at+packet))) == nil || findHole("asf", bytes.NewReader(slices.Concat(whole[:at], whole[at+packet:]))) == nil {
			t.Errorf("the packet at %d is not missed", at)
		}
	}
	middle := first + len(whole)/packet*5/8*packet
	if err := endOf(t, zeroed(middle, middle+packet)); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "from 2.") {
		t.Errorf("with a hole: %v", err)
	}
}

func TestCutInTSIsReportedThoughCounterFits(t *testing.T) {
	t.Parallel()
	whole := noisy(t, "v.ts", "-g", "1")
	var frames []int
	for at := 0; at < len(whole); at += tsPacket {
		if _, ok := videoTimestamp(whole[at : at+tsPacket]); ok {
			frames = append(frames, at)
		}
	}
	var silent []byte
	for _, to := range frames[31:60] {
		for _, from := range frames[26:30] {
			if cut := slices.Concat(whole[:from], whole[to:]); whole[from+3]&15 == whole[to+3]&15 && silent == nil {
				silent = cut
			} else if whole[from+3]&15 != (whole[to+3]+1)&15 && whole[from+3]&15 != whole[to+3]&15 && findHole("mpegts", bytes.NewReader(cut)) == nil {
				t.Errorf("the bytes from %d to %d are not missed", from, to)
			}
		}
	}
	if err := endOf(t, silent); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "from 1.") {
		t.Errorf("with a cut: %v", err)
	}
}

// pausedTS has a pause of two seconds. Its formula needs no time base, which ffmpeg 5.1 gets wrong here.
func pausedTS(t *testing.T) []byte {
	return noisy(t, "p.ts", "-g", "1", "-bsf:v", `setts=ts='TS*(1+gt(N\,50))'`)
}

func TestWholeTSHasNoHole(t *testing.T) {
	t.Parallel()
	reordered := noisy(t, "b.m2ts", "-bf", "3")
	paused := pausedTS(t)
	for name, data := range map[string][]byte{"B-frames": reordered, "joined": slices.Concat(reordered, reordered), "a pause": paused} {
		if d := findHole("mpegts", bytes.NewReader(data)); d != nil {
			t.Errorf("%s: %+v", name, *d)
		}
	}
	if findHole("mpegts", bytes.NewReader(slices.Concat(reordered[:len(reordered)/2+7], reordered[len(reordered)*3/4:]))) == nil {
		t.Error("a cut within a packet of M2TS is not found")
	}
}

func TestAnnouncedBreakInTSIsNoHole(t *testing.T) {
	t.Parallel()
	paused := pausedTS(t)
	var first []byte // the video's first packet after the pause
	for at, last := 0, int64(0); at < len(paused); at += tsPacket {
		packet := paused[at : at+tsPacket]
		if ticks, ok := videoTimestamp(packet); ok {
			if last > 0 && ticks-last > ticksPerSecond {
				first = packet
			}
			last = ticks
		}
		if first != nil && packet[1]&0x1f == first[1]&0x1f && packet[2] == first[2] {
			packet[3] ^= 8 // moves the counter on by 8
		}
	}
	if findHole("mpegts", bytes.NewReader(paused)) == nil {
		t.Fatal("the break is not found")
	}
	first[5] |= 0x80
	if d := findHole("mpegts", bytes.NewReader(paused)); d != nil {
		t.Errorf("the announced break gives %+v", *d)
	}
}

func FuzzHoleIsFoundInAnyBytes(f *testing.F) {
	f.Add(noisy(f, "v.wmv", "-c:v", "wmv2", "-frames:v", "4"))
	f.Add(noisy(f, "v.ts", "-frames:v", "4"))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, format := range []string{"asf", "mpegts"} {
			if d := findHole(format, bytes.NewReader(data)); d != nil && (d.from < 0 || d.to < 0) {
				t.Errorf("%s has a hole from %v to %v", format, d.from, d.to)
			}
		}
	})
}
