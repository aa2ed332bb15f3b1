package recording

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestParsePeriod(t *testing.T) {
	now := time.Date(2026, 1, 31, 10, 3, 0, 0, time.FixedZone("", 3600))
	const layout = "02 15:04:05.9"
	for _, c := range [][3]string{
		{"10:00", "10:05", "31 09:00:00 to 31 09:05:00"},
		{"10:04", "10:05", "30 09:04:00 to 30 09:05:00"},
		{"23:55", "0:05", "30 22:55:00 to 30 23:05:00"},
		{"9:59:07.5", "now", "31 08:59:07.5 to 31 09:03:00"},
		{"-1h30m", "-5m", "31 07:33:00 to 31 08:58:00"},
		{"2026-01-29", "2026-01-29 10:00", "28 23:00:00 to 29 09:00:00"},
		{"2026-01-29T10:00:00.5Z", "2026-01-29T10:00:00-02:00", "29 10:00:00.5 to 29 12:00:00"},
		{"yesterday", "today", "29 23:00:00 to 30 23:00:00"},
		{"-2d", "yesterday 10:00", "29 09:03:00 to 30 09:00:00"},
		{"10:02", "10:00", "to"}, {"-5m", "-5m", "to"}, {"", "25:00", "to"},
		{"5m", "", "from"}, {"tomorrow", "", "from"}, {"0001-01-01T00:00:00Z", "", "from"},
	} {
		p, err := ParsePeriod(c[0], c[1], now)
		got := p.From.UTC().Format(layout) + " to " + p.To.UTC().Format(layout)
		if err != nil {
			got = wire.AsError(err).Field
		}
		if got != c[2] {
			t.Errorf("%q to %q: %s (%v), want %s", c[0], c[1], got, err, c[2])
		}
	}
}

func TestParsePeriodWhereClocksChange(t *testing.T) {
	berlin := must(time.LoadLocation("Europe/Berlin"))(t)
	const both = "give 2026-10-25T02:30:00+02:00 for the first, or 2026-10-25T02:30:00+01:00 for the second"
	for _, c := range []struct{ now, from, to, want string }{
		{"2026-10-25T09:00:00Z", "2026-10-25 02:30", "", "from: \"2026-10-25 02:30\" is ambiguous"},
		{"2026-10-25T09:00:00Z", "02:30", "", both},
		{"2026-10-25T09:00:00Z", "01:00", "02:30", "to: \"02:30\" is ambiguous"},
		{"2026-10-25T09:00:00Z", "2026-10-25T02:10:00+01:00", "02:30", "25 01:10 to 25 01:30"},
		{"2026-10-25T09:00:00Z", "01:59", "03:00", "24 23:59 to 25 02:00"},
		{"2026-10-25T00:45:00Z", "02:30", "now", "25 00:30 to 25 00:45"}, // the second is still to come
		{"2026-10-26T01:15:00Z", "02:10", "02:30", "26 01:10 to 26 01:30"},
		{"2026-10-25T09:00:00Z", "2026-03-29 02:30", "", "does not exist"},
	} {
		p, err := ParsePeriod(c.from, c.to, must(time.Parse(time.RFC3339, c.now))(t).In(berlin))
		got := p.From.UTC().Format("02 15:04") + " to " + p.To.UTC().Format("02 15:04")
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q to %q at %s: %s, want %s", c.from, c.to, c.now, got, c.want)
		}
	}
}

func FuzzParsePeriod(f *testing.F) {
	for _, seed := range []string{"10:00", "-5m", "-2562047h", "9999-12-31T23:59:59-23:00", "2026-01-29 10:00"} {
		f.Add(seed, "10:05")
	}
	f.Fuzz(func(t *testing.T, from, to string) {
		if p, err := ParsePeriod(from, to, at(0)); err == nil && (p.From.IsZero() != (from == "") || !withEnd(p).To.After(p.From)) {
			t.Errorf("%q to %q is %v", from, to, p)
		}
	})
}

func TestTimestampsRoundTripAcrossWraparound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ticks, step := rapid.Int64Range(-1<<45, 1<<45).Draw(t, "ticks"), rapid.Int64Range(-tickWrap/2, tickWrap/2-1).Draw(t, "step")
		field := make([]byte, 5)
		writeStamp(field, ticks+step)
		if got := ticksAfter(readStamp(field), ticks); got != step || ticksOf(durationOf(ticks)) != ticks {
			t.Fatalf("the step is %d, and the ticks are %d", got, ticksOf(durationOf(ticks)))
		}
	})
}

func TestScanVideoStopsBeforeUnusableData(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	data := cutSegments(t, videotest.Spec{}, 100)[0]
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, len(data)).Draw(t, "length")
		s, err := ScanVideo(bytes.NewReader(data[:n]), at(-100), at(2))
		if errors.Is(err, ErrEmpty) && n < len(data)/2 {
			return
		}
		again, _ := ScanVideo(bytes.NewReader(data[:s.Bytes]), at(-100), at(2))
		if err != nil || s.Bytes > int64(n) || again != s || !s.From.Equal(at(0)) || s.Codec != "h264" {
			t.Fatalf("%+v, %v; what it keeps is %+v", s, err, again)
		}
	})
	jumped := append(bytes.Clone(data), cutSegments(t, videotest.Spec{}, 702)[0]...)
	if s, err := ScanVideo(bytes.NewReader(jumped), at(-100), at(4)); !errors.Is(err, ErrClockJump) || s.Frames != 50 || s.Period != period(0, 2) {
		t.Errorf("after a jump of the clock: %+v, %v", s, err)
	}
	mjpeg := cutSegments(t, videotest.Spec{Name: "v.mov", Args: []string{"-c:v", "mjpeg", "-bf", "0", "-pix_fmt", "yuvj420p"}}, 0)[0]
	if _, err := ScanVideo(bytes.NewReader(mjpeg), at(0), at(2)); !errors.Is(err, ErrCodec) {
		t.Errorf("MJPEG: %v", err)
	}
}

func TestScanFramesKeepsWholeFrames(t *testing.T) {
	var data bytes.Buffer
	ends := []int64{0}
	for n := range 3 {
		AppendFrame(&data, &wire.ConsumedFrame{ID: "id", Key: "gate?1?1__1__1x1", Time: at(float64(-n))}, []byte("data"))
		ends = append(ends, int64(data.Len()))
	}
	for n := range data.Len() + 1 {
		s, err := ScanFrames(bytes.NewReader(data.Bytes()[:n]))
		if s.Bytes != ends[s.Frames] || s.Frames != n/int(ends[1]) || errors.Is(err, ErrEmpty) != (s.Frames == 0) || s.Frames == 3 && s.Period != period(-2, 1) {
			t.Fatalf("%d bytes: %+v, %v", n, s, err)
		}
	}
}

func FuzzScanVideo(f *testing.F) {
	f.Add(cutSegments(f, videotest.Spec{Frames: 3}, 0)[0])
	f.Add(append([]byte{syncByte, 0x40, 0, 0x30, 182}, make([]byte, packetSize-5)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := ScanVideo(bytes.NewReader(data), at(0), at(9)); err == nil && (s.Bytes > int64(len(data)) || !s.To.After(s.From)) {
			t.Errorf("%d bytes are %+v", len(data), s)
		}
	})
}
