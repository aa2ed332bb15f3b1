package video

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
)

func TestMessagesKeepReasonBeforeItsConsequences(t *testing.T) {
	var m messages
	m.writeLocked([]byte(`[rtsp @ 0x1] [error] method DESCRIBE failed: 404 (Not Found)
[in#0 @ 0x2] [error] Impossible to open 'rtsp://camera/main'
[in#0 @ 0x2] [error] Error opening input: Server returned 404 Not Found
[error] Error opening input file pipe:0.
[fatal] Error opening input files: Server returned 404 Not Found
[error] ` + strings.Repeat("secret", maxLine) + "\n"))
	if got := m.reason(); got != "method DESCRIBE failed: 404 (Not Found)" {
		t.Errorf("the reason is %q", got)
	}
}

func FuzzMessagesDoNotDependOnReads(f *testing.F) {
	f.Add([]byte("[warning] 3.000000\n[h264 @ 0x1] [error] error while decoding MB 1 2\n[Eval @ 0x2] [warning] 14401.000000\n[warning] -7.000000\n"), uint8(5))
	f.Add([]byte("[hevc @ 0x1] [error] Could not find ref with POC 1\n[warning] 1.000000\n[warning] Packet corrupt\n\x1b[2J\r\n"), uint8(1))
	f.Fuzz(func(t *testing.T, text []byte, n uint8) {
		var whole, parts messages
		whole.writeLocked(text)
		for b := bytes.NewBuffer(text); b.Len() > 0; {
			parts.writeLocked(b.Next(int(n) + 1))
		}
		if !reflect.DeepEqual(whole.health, parts.health) || whole.reason() != parts.reason() || strings.ContainsAny(quotable(whole.reason(), nil), "\x1b\r\n") {
			t.Errorf("%+v and %q, but in parts %+v and %q", whole.health, whole.reason(), parts.health, parts.reason())
		}
	})
}

func TestTimelineAlwaysGrows(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var line timeline
		next := random.Int64N(1e6)
		for n, last := 0, int64(0); n < 50; n++ {
			ticks := next
			next += []int64{0, 3600, 3600, -3600, 1e9, -1e9}[random.IntN(6)]
			got := line.place(ticks, next)
			if n > 0 && got <= last {
				t.Fatalf("after %d comes %d", last, got)
			}
			last = got
		}
	}
}

func FuzzAnimationNeedsItsFormat(f *testing.F) {
	const image = "\x2c\x00\x00\x00\x00\x01\x00\x01\x00\x00\x02\x01\x00\x00"
	f.Add([]byte("GIF89a\x01\x00\x01\x00\x00\x00\x00" + image + image))
	f.Add([]byte("\x89PNG\r\n\x1a\n\x00\x00\x00\x08acTL\x00\x00\x00\x02\x00\x00\x00\x00"))
	f.Add([]byte("RIFF\x00\x00\x00\x00WEBPVP8X\x0a\x00\x00\x00\x02"))
	f.Fuzz(func(t *testing.T, data []byte) {
		format := Animation(bytes.NewReader(data))
		if format != "" && (!bytes.Contains(data[:16], []byte(strings.ToUpper(format))) || Animation(bytes.NewReader(append(data, 0))) != format) {
			t.Errorf("it is taken for %s", format)
		}
	})
}
