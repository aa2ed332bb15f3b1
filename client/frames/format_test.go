package frames_test

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

func TestFormatIsStoredWithData(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	ctx := t.Context()
	frame := wire.NewFrameKey(source, 0, 0, 1)
	raw, picture := frame.Data("2x1"), frame.Data("1x1")
	pairs := []frames.Pair{{Key: frame.Count(), Value: []byte("1")}, {Key: raw, Value: []byte("pixels")}, {Key: picture, Value: []byte("P5 1 1 255 x")}}
	want := func(key, data, format string) {
		t.Helper()
		batch, got, err := c.GetWithFormat(ctx, key)
		if err != nil {
			t.Fatal(err)
		}
		if f := batch.Frames[0]; got != format || string(f.Data) != data || f.Missing != (data == "") {
			t.Errorf("%s has %q in format %q, want %q in %q", key, f.Data, got, data, format)
		}
	}
	put := func(format string, groups bool) (err error) {
		if groups {
			a := frames.Announcement{Frame: frame, Format: format, Sizes: []string{"2x1", "1x1"}}
			_, err = framewrite.StoreAnnounced(ctx, master(c), pairs, a, framewrite.Options{})
			return err
		}
		lanes := newLanes("", frames.LaneFrame{Pairs: pairs, Format: format})
		_, err = framewrite.StoreLanes(ctx, master(c), lanes, framewrite.Options{NoSizes: true})
		return err
	}
	for _, groups := range []bool{false, true} {
		for given, recorded := range map[string]string{
			"rgb24": "rgb24", "0rgb": "0rgb", "zzzzzzzz": "zzzzzzzz", "bgr24": "", "": "", "yuv420p10le": "unknown", "../x": "unknown",
		} {
			if err := put(given, groups); err != nil {
				t.Fatal(err)
			}
			want(raw, "pixels", recorded)
			want(picture, "P5 1 1 255 x", "")
			// The shared memory of every agent converts the TTL to a Duration.
			if ttl := rdb.PTTL(ctx, raw).Val(); recorded != "" && ttl < 50*365*24*time.Hour {
				t.Errorf("%s: the TTL is %v", given, ttl)
			}
			if n := rdb.DBSize(ctx).Val(); !groups && n != 3 {
				t.Errorf("%s: the frame has %d keys, want 3", given, n)
			}
		}
	}
	if err := put("rgb24", false); err != nil {
		t.Fatal(err)
	}
	rdb.MSet(ctx, raw, "others") // a writer that knows nothing of formats
	want(raw, "others", "")
	rdb.Expire(ctx, raw, time.Hour)
	want(raw, "others", "")
	rdb.Unlink(ctx, raw)
	want(raw, "", "")
}
