package sharedmem

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
)

// packet is implemented by all packet types.
type packet interface {
	Append([]byte) []byte
	Parse([]byte) error
}

func words() *rapid.Generator[string] { return rapid.StringN(0, 20, 60) }

// packets generates random packets of each kind.
func packets() *rapid.Generator[packet] {
	locations := rapid.Custom(func(t *rapid.T) Location {
		return Location{
			Segment: SegmentID(rapid.Uint64().Draw(t, "segment")), Offset: rapid.Uint64().Draw(t, "offset"), Length: rapid.Uint64().Draw(t, "length"),
		}
	})
	return rapid.Custom(func(t *rapid.T) packet {
		switch rapid.IntRange(kindHello, kindRelease).Draw(t, "kind") {
		case kindOffer:
			return &Offer{
				Sent:    time.Duration(rapid.Int64().Draw(t, "sent")),
				Cluster: wire.ClusterName(words().Draw(t, "cluster")),
				Master:  wire.Endpoint{Host: words().Draw(t, "host"), Port: int(rapid.Uint16().Draw(t, "port"))},
				Values:  rapid.SliceOfN(rapid.Make[Value](), 1, MaxKeys).Draw(t, "values"),
			}
		case kindOfferFor:
			return &Offer{
				Use: rapid.SampledFrom([]Use{ForConsumers, ForKeeping}).Draw(t, "use"), Format: words().Draw(t, "format"),
				Values: rapid.SliceOfN(rapid.Make[Value](), 1, MaxKeys).Draw(t, "values"),
			}
		case kindKept:
			return &Kept{Descriptor: words().Draw(t, "descriptor")}
		case kindQuestion:
			return &Question{Cluster: wire.ClusterName(words().Draw(t, "cluster")), Source: wire.SourceID(words().Draw(t, "source"))}
		case kindWanted:
			return &Wanted{Sizes: rapid.SliceOfN(words(), 1, MaxKeys).Draw(t, "sizes")}
		case kindRelease:
			return &Release{Frames: rapid.SliceOfN(locations, 1, 50).Draw(t, "frames")}
		case kindCommit:
			stored := rapid.Bool().Draw(t, "stored")
			return &Commit{Stored: stored, Formatted: stored && rapid.Bool().Draw(t, "formatted"), Mark: rapid.Int64().Draw(t, "mark")}
		case kindHello:
			return &Hello{Version: rapid.Uint16().Draw(t, "version"), Reader: rapid.Uint64().Draw(t, "reader"), Token: words().Draw(t, "token")}
		case kindWelcome:
			return &Welcome{Version: rapid.Uint16().Draw(t, "version"), Code: wire.Code(words().Draw(t, "code")), Message: words().Draw(t, "message")}
		case kindRequest:
			return &Request{
				Fresh:    rapid.Bool().Draw(t, "fresh"),
				Formats:  rapid.Bool().Draw(t, "formats"),
				Released: rapid.SliceOfN(rapid.Uint32(), 1, 50).Draw(t, "released"),
				Cluster:  wire.ClusterName(words().Draw(t, "cluster")),
				Master:   wire.Endpoint{Host: words().Draw(t, "host"), Port: int(rapid.Uint16().Draw(t, "port"))},
				Keys:     rapid.SliceOfN(words(), 1, MaxKeys).Draw(t, "keys"),
				Segments: []SegmentID{SegmentID(rapid.Uint64().Draw(t, "wanted"))},
			}
		}
		return &Answer{
			Opened: []Segment{{ID: SegmentID(rapid.Uint64().Draw(t, "opened")), Size: rapid.Uint64().Draw(t, "size")}},
			Closed: []SegmentID{SegmentID(rapid.Uint64().Draw(t, "closed"))},
			Found: rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Found {
				return Found{Status: Status(rapid.IntRange(1, 3).Draw(t, "status")), Formatted: rapid.Bool().Draw(t, "formatted"), Pin: rapid.Uint32().Draw(t, "pin"), Location: locations.Draw(t, "at")}
			}), 1, MaxKeys).Draw(t, "found"),
		}
	})
}

// Packets survive a round trip; truncated or extended ones are rejected.
func TestPacketsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		sent := packets().Draw(t, "packet")
		b := sent.Append(nil)
		got := reflect.New(reflect.TypeOf(sent).Elem()).Interface().(packet)
		if err := got.Parse(b); err != nil || !reflect.DeepEqual(got, sent) {
			t.Fatalf("%+v arrives as %+v, %v", sent, got, err)
		}
		cut := rapid.IntRange(0, len(b)-1).Draw(t, "cut")
		if err := got.Parse(b[:cut]); wire.CodeOf(err) != wire.CodeMalformed {
			t.Fatalf("%d of %d bytes: %v", cut, len(b), err)
		}
		if err := got.Parse(append(b, 0)); wire.CodeOf(err) != wire.CodeMalformed {
			t.Fatalf("a byte more: %v", err)
		}
	})
}

func FuzzPackets(f *testing.F) {
	for _, p := range []packet{
		&Hello{Version: 1, Reader: 7, Token: "token"},
		&Welcome{Version: 1, Code: wire.CodeUnauthorized, Message: "no"},
		&Request{Fresh: true, Released: []uint32{1}, Cluster: "c1", Master: wire.Endpoint{Host: "h", Port: 1}, Keys: []string{"a", "b"}},
		&Answer{Opened: []Segment{{1, 2}}, Closed: []SegmentID{3}, Found: []Found{{Status: InMemory, Pin: 1}}},
		&Offer{Sent: 1, Cluster: "c1", Values: []Value{{"a", 2}}},
		&Commit{Stored: true, Mark: 3},
		&Offer{Use: ForKeeping, Format: "gray", Cluster: "c1", Values: []Value{{"a", 2}}},
		&Kept{Descriptor: "{}"},
		&Question{Cluster: "c1", Source: "cam"},
		&Wanted{Sizes: []string{"1x1"}},
		&Release{Frames: []Location{{1, 2, 3}}},
	} {
		f.Add(p.Append(nil))
	}
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, p := range []packet{&Hello{}, &Welcome{}, &Request{}, &Answer{}, &Offer{}, &Commit{}, &Kept{}, &Question{}, &Wanted{}, &Release{}} {
			if p.Parse(b) == nil && !bytes.Equal(p.Append(nil), b) {
				t.Errorf("%x is read as %+v", b, p)
			}
		}
	})
}
