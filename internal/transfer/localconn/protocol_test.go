package localconn

import (
	"bytes"
	"slices"
	"testing"
	"testing/quick"

	"github.com/framedb/framedb/client/objects"
)

func TestHeadHasTheDocumentedBytes(t *testing.T) {
	m := Message{Kind: Put, Flags: Unverified, Key: "key", Extra: []byte("xy"), Size: 0x0102030405}
	want := "\x03\x02\x03\x00\x02\x00\x00\x00\x05\x04\x03\x02\x01\x00\x00\x00keyxy"
	if got := string(m.appendTo(nil)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestHeadIsRefusedAboveItsLimits(t *testing.T) {
	largest := Message{Key: objects.Key(make([]byte, objects.MaxKey)), Extra: make([]byte, MaxExtra), Size: objects.MaxBucketSize}
	for name, c := range map[string]struct {
		m    Message
		want error
	}{
		"the largest":     {largest, nil},
		"a long key":      {Message{Key: largest.Key + "k"}, ErrMalformed},
		"a long extra":    {Message{Extra: make([]byte, MaxExtra+1)}, ErrMalformed},
		"a large size":    {Message{Size: largest.Size + 1}, ErrMalformed},
		"a negative size": {Message{Size: -1}, ErrMalformed},
	} {
		if _, err := readMessage(bytes.NewReader(c.m.appendTo(nil))); err != c.want {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

func TestKeysSurviveARoundTrip(t *testing.T) {
	property := func(texts [][]byte) bool {
		var keys []objects.Key
		for _, text := range texts[:min(len(texts), MaxKeys)] {
			keys = append(keys, objects.Key(text[:min(len(text), objects.MaxKey)]))
		}

		got, err := ParseKeys(AppendKeys(nil, keys))
		return err == nil && slices.Equal(got, keys)
	}
	if err := quick.Check(property, nil); err != nil {
		t.Error(err)
	}
}

func TestSumsFollowOnlyAFileOfSeveralPieces(t *testing.T) {
	for size, want := range map[int64]int64{MaxWhole: 0, MaxWhole + 1: 17 * 8, 2 << 20: 32 * 8, objects.MaxBucketSize: 8 << 20} {
		if got := SumsLength(size); got != want {
			t.Errorf("%d bytes: got %d, want %d", size, got, want)
		}
	}
}

// FuzzMessage checks that whatever is accepted has only one encoding.
func FuzzMessage(f *testing.F) {
	f.Add((&Message{Kind: Get, Flags: WithInfo, Key: "a/b"}).appendTo(nil))
	f.Add((&Message{Kind: GetMany, Extra: AppendKeys(nil, []objects.Key{"a", "", "bc"})}).appendTo(nil))
	f.Add((&Message{Kind: GetMany, Extra: []byte{9, 'a'}}).appendTo(nil))
	f.Add((&Message{Kind: Put, Key: "a", Extra: []byte("Content-Type: a/b\r\n"), Size: MaxPut}).appendTo(nil))
	f.Add(bytes.Repeat([]byte{0xff}, headSize))

	f.Fuzz(func(t *testing.T, data []byte) {
		m, err := readMessage(bytes.NewReader(data))
		if err != nil {
			return
		}
		if encoded := m.appendTo(nil); !bytes.HasPrefix(data, encoded) || m.Size < 0 {
			t.Errorf("got %+v, which is %q, from %q", m, encoded, data)
		}

		keys, err := ParseKeys(m.Extra)
		if err == nil && (len(keys) > MaxKeys || !bytes.Equal(AppendKeys(nil, keys), m.Extra)) {
			t.Errorf("got the keys %q from %q", keys, m.Extra)
		}
	})
}
