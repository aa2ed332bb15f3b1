package ingest_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/ingest"
)

// FuzzCut takes a stream apart in memory as a Decoder does from a reader.
func FuzzCut(f *testing.F) {
	var b bytes.Buffer
	for _, size := range []string{"1x1", "a b"} {
		frame := ingest.Frame{ID: "1", Sizes: []ingest.Size{{Name: size, Data: []byte("data")}}}
		frame.Write(&b)
	}
	f.Add(b.Bytes())
	f.Add(b.Bytes()[:b.Len()-1])
	f.Fuzz(func(t *testing.T, stream []byte) {
		d := ingest.NewDecoder(bytes.NewReader(stream))
		for rest := stream; len(rest) > 0; {
			frame, next, err := ingest.Cut(rest)
			n, other := d.Next()
			var same ingest.Frame
			if other == nil && n <= len(rest) {
				same, other = d.Frame(make([]byte, n))
			} else if other == nil {
				return // it is cut
			}
			if (err == nil) != (other == nil) || err == nil && (frame.Bytes() != same.Bytes() || len(next) >= len(rest)) {
				t.Fatalf("%+v, %v; from a reader %+v, %v", frame, err, same, other)
			}
			if ingest.Broken(err) {
				return
			}
			rest = next
		}
	})
}

// FuzzCompareNames is an order.
func FuzzCompareNames(f *testing.F) {
	f.Add("a2", "a10", "a02")
	f.Add("", "1", "x")
	f.Fuzz(func(t *testing.T, a, b, c string) {
		if ingest.CompareNames(a, b) != -ingest.CompareNames(b, a) || (ingest.CompareNames(a, b) == 0) != (a == b) {
			t.Fatalf("%q and %q", a, b)
		}
		if ingest.CompareNames(a, b) < 0 && ingest.CompareNames(b, c) < 0 && ingest.CompareNames(a, c) >= 0 {
			t.Fatalf("%q, %q, %q", a, b, c)
		}
	})
}

// FuzzHead checks that a valid frame keeps its time, format and meta in a stream, and that an
// invalid one changes no other field.
func FuzzHead(f *testing.F) {
	f.Add(int64(1_700_000_000_123), "bgr24", `{"a": "<Straße>",  "b": [1]}`)
	f.Add(int64(0), "", `"`+strings.Repeat("<", 4094)+`"`)
	f.Add(int64(-1), "a b", `1,"count":7`)
	f.Add(int64(1<<60), "", "null")
	f.Fuzz(func(t *testing.T, ms int64, format, meta string) {
		sent := ingest.Frame{Time: time.UnixMilli(ms), Format: format, Meta: meta, Sizes: []ingest.Size{{Name: "1x1", Data: []byte("bgr")}}}
		got, err := ingest.Unmarshal(append(sent.Append(nil), "bgr"...))
		if got.Count != nil {
			t.Fatalf("meta %q has set the count", meta)
		}
		if sent.Check("cam") != nil {
			return
		}
		if meta = strings.TrimSpace(meta); meta == "null" {
			meta = ""
		}
		if err != nil || !got.Time.Equal(sent.Time) || got.Format != format || got.Meta != meta {
			t.Fatalf("sent %+v, got %+v, %v", sent, got, err)
		}
	})
}
