package httpapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// solidJPEG is a JPEG in one colour.
func solidJPEG(t testing.TB, width, height int) []byte {
	t.Helper()
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for i := range img.Pix {
		img.Pix[i] = []byte{200, 40, 40, 255}[i%4]
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, img, nil); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// write stores a frame of source cam, with or without announcing it.
func (a *api) write(t testing.TB, to *frames.Cluster, n uint64, data []byte, announce bool) wire.FrameKey {
	t.Helper()
	frame := wire.NewFrameKey("cam", 0, 0, n)
	err := to.Put(t.Context(), []frames.Pair{{Key: frame.Data("640x360"), Value: data}, {Key: frame.Count(), Value: []byte("1")}}, frames.PutOptions{})
	if err == nil && announce {
		_, err = clusterpool.Groups(to).Announce(t.Context(), []groupstore.Announcement{{Frame: frame, Sizes: []string{"640x360"}}})
	}
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

// announceAnHourAgo announces a source's first frame, and backdates the marks of its entries.
func announceAnHourAgo(t testing.TB, to *frames.Cluster, frame wire.FrameKey, size string) {
	t.Helper()
	_, err := clusterpool.Groups(to).Announce(t.Context(), []groupstore.Announcement{{Frame: frame, Sizes: []string{size}}})
	rdb, failed := to.Redis(t.Context())
	if err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	for _, list := range rdb.Keys(t.Context(), groupstore.WaitingKey("*", frame.Source())).Val() {
		_, rest, _ := strings.Cut(rdb.LIndex(t.Context(), list, 0).Val(), " ")
		rdb.LSet(t.Context(), list, 0, fmt.Sprint(time.Now().Add(-time.Hour).UnixMicro(), " ", rest))
	}
}

type newest struct {
	Source  wire.SourceID    `json:"source_id"`
	NodeTag wire.NodeTag     `json:"node_tag"`
	Cluster wire.ClusterName `json:"cluster"`
	Frame   string           `json:"frame"`
	At      *time.Time       `json:"at"`
	Stored  *time.Time       `json:"stored_at"`
	Age     *int64           `json:"age_ms"`
	Sizes   map[string]int64 `json:"sizes"`
	Total   int64            `json:"frames_total"`
}

type recent struct {
	Frames []struct {
		wire.FrameInfo
		At     *time.Time `json:"at"`
		Format string     `json:"format"`
	} `json:"frames"`
	Total int64 `json:"total"`
}

// The newest frame, its picture and the earlier frames are found with or without
// announcements.
func TestNewestFramesAreFound(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, announce := range []bool{true, false} {
		t.Run(fmt.Sprintf("announced=%v", announce), func(t *testing.T) {
			t.Parallel()
			a, c := withRedis(t, 1)
			to := frames.New(frames.Config{Password: a.cfg.Password, Sentinels: a.cfg.Sentinels}, "real", c.Members("real"))
			defer to.Close()
			if got := decoded[[]newest](t, a.get("/v1/newest").want(t, 200)); len(got) != 1 || got[0].Frame != "" {
				t.Errorf("before the first frame: %+v", got)
			}
			a.get("/v1/frames/cam/picture").refused(t, wire.CodeNotFound, "")
			picture := solidJPEG(t, 640, 360)
			if announce { // a group for which frames wait
				join := groupstore.Join{Consumer: groupstore.Consumer{Group: "g", ID: "c"}, KeepLast: 10, For: time.Minute, Sources: []wire.SourceID{"cam"}}
				if _, err := clusterpool.Groups(to).JoinGroup(t.Context(), join); err != nil {
					t.Fatal(err)
				}
			}
			var last wire.FrameKey
			for n := range uint64(12) { // 9 comes before 10
				last = a.write(t, to, n, picture, announce)
			}
			eventually(t, "the newest frame is told", func() bool {
				got := decoded[[]newest](t, a.get("/v1/newest?source=cam").want(t, 200))
				return len(got) == 1 && got[0].Frame == last.String() && got[0].Sizes["640x360"] == int64(len(picture)) && got[0].Age != nil
			})
			a.checkPicture(t, last)

			want := map[bool]int64{true: 10, false: 12}[announce] // the group keeps 10
			r := decoded[recent](t, a.get("/v1/frames/cam/recent?limit=2&skip=1").want(t, 200))
			if len(r.Frames) != 2 || r.Total != want || r.Frames[0].Frame != "cam?0?0__10" || r.Frames[1].Frame != "cam?0?0__9" || (r.Frames[0].At != nil) != announce {
				t.Errorf("recent: %+v", r)
			}

			before := decoded[[]newest](t, a.get("/v1/newest").want(t, 200))[0]
			for _, n := range []uint64{100, 200, 300} { // one counter may number several sources
				last = a.write(t, to, n, picture, announce)
			}
			eventually(t, "three more frames are counted", func() bool {
				got := decoded[[]newest](t, a.get("/v1/newest").want(t, 200))[0]
				return got.Frame == last.String() && got.Total == before.Total+3
			})
		})
	}
}

func (a *api) checkPicture(t *testing.T, last wire.FrameKey) {
	t.Helper()
	r := a.get("/v1/frames/cam/picture?width=160").want(t, 200)
	config, err := jpeg.DecodeConfig(strings.NewReader(r.body))
	if err != nil || config.Width != 160 || config.Height != 90 || r.header.Get("X-Framedb-Frame") != last.String() {
		t.Errorf("picture of %s: %+v, %v", r.header.Get("X-Framedb-Frame"), config, err)
	}
	img, _ := jpeg.Decode(strings.NewReader(r.body))
	if red, green, _, _ := img.At(80, 45).RGBA(); red>>8 < 180 || green>>8 > 60 {
		t.Errorf("its colour is %v", color.RGBAModel.Convert(img.At(80, 45)))
	}
	a.do("GET", "/v1/frames/cam/picture?width=160", "", "If-None-Match", r.header.Get("ETag")).want(t, 304)
	a.get("/v1/frames/cam/picture?frame="+url.QueryEscape("cam?0?0__11")).want(t, 200)
	a.get("/v1/frames/cam/picture?frame="+url.QueryEscape("cam?0?0__99")).refused(t, wire.CodeNotFound, "")
	a.get("/v1/frames/cam/picture?frame="+url.QueryEscape("other?0?0__1")).refused(t, wire.CodeInvalidArgument, "frame")
	a.get("/v1/frames/cam/picture?frame=x").refused(t, wire.CodeInvalidArgument, "frame")
	a.get("/v1/frames/cam/picture?width=9").refused(t, wire.CodeInvalidArgument, "width")
}

// A format that browsers cannot show is rejected with the reason.
func TestPictureRejectsUnsupportedFormats(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	a, c := withRedis(t, 1)
	to := frames.New(frames.Config{Password: a.cfg.Password, Sentinels: a.cfg.Sentinels}, "real", c.Members("real"))
	defer to.Close()
	cut := solidJPEG(t, 4000, 400)
	for n, data := range [][]byte{[]byte("\x00\x00\x00\x01\x67 H.264"), bytes.Repeat([]byte{7}, 1000), cut[:len(cut)/2], []byte("<img src=x onerror=alert(1)>")} {
		frame := a.write(t, to, uint64(n), data, false)
		a.get("/v1/frames/cam/picture?frame="+url.QueryEscape(frame.String())).refused(t, wire.CodeConflict, "")
	}
}

// Only the scan of the cluster's keys finds a size that no writer has announced.
func TestPictureIsNotCalledGoneIfItsSizeCannotBeLookedUp(t *testing.T) {
	t.Parallel()
	a, c := withRedis(t, 1, func(cfg *httpapiConfig) { cfg.ActivityTimeout = time.Nanosecond })
	to := frames.New(frames.Config{Password: a.cfg.Password, Sentinels: a.cfg.Sentinels}, "real", c.Members("real"))
	defer to.Close()

	frame := a.write(t, to, 1, solidJPEG(t, 640, 360), false)
	a.get("/v1/frames/cam/picture?frame="+url.QueryEscape(frame.String())).want(t, 503)
}

// Findings combine the status with the clusters' activity.
func TestFindingsCombineStatusAndActivity(t *testing.T) {
	t.Parallel()
	a, c := withRedis(t, 1)
	to := frames.New(frames.Config{Password: a.cfg.Password, Sentinels: a.cfg.Sentinels}, "real", c.Members("real"))
	defer to.Close()
	join := groupstore.Join{Consumer: groupstore.Consumer{Group: "g", ID: "c"}, KeepLast: 10, For: time.Minute, Sources: []wire.SourceID{"cam"}}
	if _, err := clusterpool.Groups(to).JoinGroup(t.Context(), join); err != nil {
		t.Fatal(err)
	}
	frame := a.write(t, to, 1, []byte("x"), false)
	announceAnHourAgo(t, to, frame, "640x360")
	list := decoded[[]wire.Finding](t, a.get("/v1/findings").want(t, 200))
	var what []string
	for _, f := range list {
		what = append(what, f.What)
		if f.Remedy == "" || f.Grade == "" {
			t.Errorf("without a remedy: %+v", f)
		}
	}
	want := []string{"source cam has sent nothing for 60 min", "agent n2 does not answer",
		"without max_memory, frames that nobody reads take all memory of the node: real", "group g is 60 min behind source cam"}
	if fmt.Sprint(what) != fmt.Sprint(want) {
		t.Errorf("found %q, want %q", what, want)
	}
	if status := decoded[wire.Status](t, a.get("/v1/status")); fmt.Sprint(status.Degraded) != "[agent n2 does not answer]" {
		t.Errorf("the status has %q", status.Degraded)
	}
}

// An unreachable cluster is reported without blocking the request for long.
func TestActivityReportsUnreachableCluster(t *testing.T) {
	t.Parallel()
	a := newAPI(t).populate()
	var got struct {
		Clusters []struct {
			Cluster     wire.ClusterName
			Used        int64 `json:"used_bytes"`
			Limit       int64 `json:"limit_bytes"`
			Unreachable string
		}
		Rates []json.RawMessage
	}
	if err := json.Unmarshal([]byte(a.get("/v1/activity").want(t, 200).body), &got); err != nil {
		t.Fatal(err)
	}
	if len(got.Clusters) != 2 || got.Clusters[0].Unreachable == "" {
		t.Errorf("%+v", got)
	}
}
