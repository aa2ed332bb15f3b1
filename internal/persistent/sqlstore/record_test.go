package sqlstore

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// recordWithSize returns a record whose blocks have arbitrary checksums.
func recordWithSize(key objects.Key, size int64) Record {
	blocks := (size + bodies.BlockSize - 1) / bodies.BlockSize
	m := meta{version: version{1}, size: size, chunks: int((size-1)/extentSize + 1), chunkSize: extentSize, crc: inBody}

	return Record{key: key, meta: m, sums: bytes.Repeat([]byte("checksum"), int(blocks))}
}

func drawRecord(t *rapid.T) Record {
	key := rapid.StringMatching(`[a-zä€/ ]{0,80}z`).Draw(t, "key")
	r := recordWithSize(objects.Key(key), rapid.Int64Range(bodies.MaxInline+1, 3*extentSize).Draw(t, "size"))
	r.isHidden = rapid.Bool().Draw(t, "hidden")

	m := &r.meta
	copy(m.version[1:], rapid.SliceOfN(rapid.Byte(), 15, 15).Draw(t, "version"))
	copy(m.sum[:], rapid.SliceOfN(rapid.Byte(), 16, 16).Draw(t, "sum"))
	for _, field := range []*int64{&m.created, &m.modified, &m.expires} {
		*field = rapid.Int64Range(0, 1<<50).Draw(t, "time")
	}

	m.contentType = rapid.String().Draw(t, "type")
	if user := rapid.MapOf(rapid.String(), rapid.String()).Draw(t, "user"); len(user) > 0 {
		m.user = user
	}
	return r
}

func TestRecordRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawRecord(t)
		if got, err := DecodeRecord(want.encode()); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v and %v, want %+v", got, err, want)
		}
	})
}

func TestRecordShowsAnyDamage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		record := drawRecord(t)
		data := record.encode()
		at := rapid.IntRange(0, len(data)-1).Draw(t, "at")

		flipped := slices.Clone(data)
		flipped[at] ^= rapid.ByteRange(1, 255).Draw(t, "bits")
		for name, damaged := range map[string][]byte{"flipped": flipped, "cut off": data[:at], "extended": append(data, 0)} {
			if _, err := DecodeRecord(damaged); !errors.Is(err, wire.ErrCorrupt) {
				t.Fatalf("%s: got %v, want ErrCorrupt", name, err)
			}
		}
	})
}

// Stored records must stay readable, so these bytes never change.
func TestRecordKeepsItsFormat(t *testing.T) {
	const stored = "6672616d656462207265636f726420310a" + "00" + "03612f62" +
		"3901010000000000000000000000000000000200000000000000000000000000000000000001018080802081800803040503782f7901016b0176" +
		"18636865636b73756d636865636b73756d636865636b73756d" + "70b2bf9efe42fe79a29616b75760ad59"

	want := recordWithSize("a/b", bodies.MaxInline+1)
	want.meta.sum, want.meta.created, want.meta.modified, want.meta.expires = objects.Sum{2}, 3, 4, 5
	want.meta.contentType, want.meta.user = "x/y", map[string]string{"k": "v"}
	if got := hex.EncodeToString(want.encode()); got != stored {
		t.Errorf("got %s, want %s", got, stored)
	}
}

func TestRecordOfTheLargestObjectFitsItsLimit(t *testing.T) {
	record := recordWithSize("a", objects.MaxBucketSize)
	if got := len(record.encode()) + objects.MaxKey + objects.MaxContentType + 3*objects.MaxUserBytes; got > bodies.MaxRecord {
		t.Errorf("got %d bytes, want at most %d", got, bodies.MaxRecord)
	}
}

func TestRecordThatNoPutWritesIsRefused(t *testing.T) {
	for name, change := range map[string]func(*Record){
		"a bad key":      func(r *Record) { r.key = "a/../b" },
		"too few sums":   func(r *Record) { r.sums = r.sums[bodies.SumSize:] },
		"no version":     func(r *Record) { r.meta.version = version{} },
		"no body":        func(r *Record) { r.meta.crc = 0 },
		"another extent": func(r *Record) { r.meta.chunkSize /= 2 },
	} {
		record := recordWithSize("a", bodies.MaxInline+1)
		change(&record)
		if _, err := DecodeRecord(record.encode()); !errors.Is(err, wire.ErrCorrupt) {
			t.Errorf("%s: got %v, want ErrCorrupt", name, err)
		}
	}
}

// FuzzRecord appends the right checksum, so that its inputs reach the decoder.
func FuzzRecord(f *testing.F) {
	record := recordWithSize("a", bodies.MaxInline+1)
	seed := record.encode()
	f.Add(seed[:len(seed)-len(objects.Sum{})])

	f.Fuzz(func(t *testing.T, content []byte) {
		sum := objects.SumOf(content)
		got, err := DecodeRecord(slices.Concat(content, sum[:]))
		if err != nil {
			return
		}

		if extents := (len(got.sums) + extentSums - 1) / extentSums; extents != got.meta.chunks || got.key.Validate() != nil {
			t.Errorf("got %+v with checksums for %d extents, want a record that can be stored", got, extents)
		}
	})
}
