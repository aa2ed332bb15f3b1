package recording

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// Of the other tests, one reads whole segments in every way. The rest differ only in what they make
// of the bytes.
func TestRecordingsAreBodiesInABucket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	server := mysqltest.Start(t)

	for placeName, place := range buckettest.Places(t) {
		for name, test := range map[string]func(*archive, buckettest.Raw){"video": testVideoInBodies, "a damaged segment": testDamagedSegmentIsTrimmed} {
			t.Run(placeName+"/"+name, func(t *testing.T) {
				t.Parallel()
				store, raw := place.New(t, server)
				reader := Reader{Store: func(wire.FrameDBID) *objects.Store { return store }}
				test(&archive{T: t, Instance: Instance{ID: "archive", Store: store, Patience: time.Minute}, Reader: reader, padded: true}, raw)
			})
		}
	}
}

// padToBody appends the null packets of MPEG-TS, which costs less than to encode that much video.
func padToBody(segment []byte) []byte {
	null := append([]byte{0x47, 0x1f, 0xff, 0x10}, bytes.Repeat([]byte{0xff}, 184)...)
	return append(segment, bytes.Repeat(null, bodies.MaxInline/len(null)+1)...)
}

func testVideoInBodies(a *archive, raw buckettest.Raw) {
	testVideo(a)

	if got := raw.Count(a.T); got != 6 {
		a.Errorf("got %d bodies, want one for each of the 6 segments", got)
	}
}

func testDamagedSegmentIsTrimmed(a *archive, raw buckettest.Raw) {
	data := string(padToBody(nil))
	for i := range 3 {
		a.blank(float64(10*i), float64(10*i+10), data)
	}

	oldest := must(a.find(wire.Period{}))(a).Segments[0].Key
	raw.Damage(a.T, oldest)
	if _, _, err := a.Instance.Store.ReadAll(a.Context(), objects.Key(oldest), objects.MaxSize); !errors.Is(err, wire.ErrCorrupt) {
		a.Fatalf("got %v, want that the read marks the segment", err)
	}

	done := must(Trim(a.Context(), a.Instance, int64(2*len(data))))(a)
	if left := must(a.find(wire.Period{}))(a); done.Segments != 1 || left.Ranges[0].Period != period(10, 30) {
		a.Errorf("got %+v and %+v, want that only the damaged segment is deleted, as the oldest", done, left.Ranges)
	}
}
