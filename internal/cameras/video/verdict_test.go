package video_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// clip returns a video of 50 frames.
func clip(t *testing.T, name, filter, args string) []byte {
	t.Helper()
	return read(t, videotest.File(t, videotest.Spec{Name: name, Filter: filter, Args: strings.Fields(args)}))
}

// pause is a filter that leaves a minute before frame 25.
const pause = "setpts='PTS+gte(N,25)*60/TB'"

// packetStarts returns the offsets that lie lead bytes before each signature, or without one, those
// of the packets.
func packetStarts(t *testing.T, data []byte, signature string, lead int) (offsets []int) {
	if signature != "" {
		for at := range data {
			if bytes.HasPrefix(data[at:], []byte(signature)) {
				offsets = append(offsets, at-lead)
			}
		}
		return offsets
	}

	out, err := exec.Command("ffprobe", "-v", "error", "-show_entries", "packet=pos", write(t, "video", data)).Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`pos=(\d+)`).FindAllSubmatch(out, -1) {
		at, _ := strconv.Atoi(string(match[1]))
		offsets = append(offsets, at-lead)
	}
	return slices.Compact(offsets)
}

// Each frame is a keyframe and each hole takes whole packets, so the decoder has no complaint.
func TestHoleBetweenPacketsIsReported(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const cluster = "\x1f\x43\xb6\x75"
	for name, c := range map[string]struct {
		args, signature string
		lead            int
		countsPackets   bool // so that removed ones differ from a pause
	}{
		"v.webm":   {"-c:v libvpx -deadline realtime -cluster_time_limit 100", cluster, 0, true},
		"live.mkv": {"-live 1 -cluster_time_limit 100", cluster, 0, false},
		"v.ogv":    {"-c:v libvpx -deadline realtime", "OggS", 0, true},
		"v.mp4":    {"-movflags frag_keyframe+empty_moov+default_base_moof", "moof", 4, true},
		"v.avi":    {"-c:v mpeg4", "", 8, true},
		"v.ts":     {countsPackets: true},
		"v.flv":    {},
		"v.mxf":    {args: "-c:v mpeg2video"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			whole := clip(t, name, "", "-g 1 "+c.args)
			wantNumbers(t, decodeAll(t, write(t, name, whole), video.Options{}), 50, 1, "128x72")

			starts := packetStarts(t, whole, c.signature, c.lead)
			from, to := starts[len(starts)/2], starts[len(starts)/2+2]
			holes := map[string][]byte{"zeroed": slices.Concat(whole[:from], make([]byte, to-from), whole[to:])}
			if c.countsPackets {
				holes["removed"] = slices.Concat(whole[:from], whole[to:])
			}

			for kind, data := range holes {
				all, err := drain(open(t.Context(), t, write(t, name, data), video.Options{}))
				if !errors.Is(err, video.ErrDamaged) && !errors.Is(err, video.ErrTruncated) {
					t.Errorf("%s: got %d frames and %v, want a report", kind, len(all), err)
				}
			}
		})
	}
}

// declare overwrites the duration behind a label.
func declare(data []byte, label string, duration float64) []byte {
	at := bytes.Index(data, []byte(label)) + len(label)
	binary.BigEndian.PutUint64(data[at:], math.Float64bits(duration))
	return data
}

func TestWholeFileIsAccepted(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	trailer := bytes.Repeat([]byte("\x00\x00trailer"), 100)
	for name, content := range map[string]func(*testing.T) []byte{
		"short header.mp4":     func(t *testing.T) []byte { return read(t, "testdata/short-sps.mp4") },
		"unknown duration.mp4": func(t *testing.T) []byte { return read(t, "testdata/fragmented.mp4") },
		"piped.avi":            func(t *testing.T) []byte { return clip(t, "v.avi", "", "-c:v mpeg4 -seekable 0") },
		"other duration.flv":   func(t *testing.T) []byte { return declare(clip(t, "v.flv", "", ""), "duration\x00", 3600) },
		"other duration.mkv":   func(t *testing.T) []byte { return declare(clip(t, "v.mkv", "", ""), "\x44\x89\x88", 3600_000) },
		"trailer.flv":          func(t *testing.T) []byte { return append(clip(t, "v.flv", "", ""), trailer...) },
		"trailer.mp4":          func(t *testing.T) []byte { return append(clip(t, "v.mp4", "", ""), trailer...) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := open(t.Context(), t, write(t, name, content(t)), video.Options{})
			if all, err := drain(d); err != nil || len(all) != 50 {
				t.Errorf("got %d frames and %v, want 50", len(all), err)
			}
			if name == "short header.mp4" && !strings.Contains(d.Remark(), "VUI") {
				t.Errorf("got the remark %q, want that on the header", d.Remark())
			}
		})
	}
}

// ffmpeg has no complaint about these ends, so only the duration shows the loss.
func TestFileThatEndsBetweenPacketsIsCutOff(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, args := range map[string]string{"v.flv": "", "v.mxf": "-c:v mpeg2video"} {
		whole := clip(t, name, "", args)
		const partOfHead = 2
		end := packetStarts(t, whole, "", 0)[25] + partOfHead

		if all, err := drain(open(t.Context(), t, write(t, name, whole[:end]), video.Options{})); !errors.Is(err, video.ErrTruncated) {
			t.Errorf("%s: got %d frames and %v, want ErrTruncated", name, len(all), err)
		}
	}
}

func TestIVFThatEndsInZerosIsJudgedByItsDuration(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	data := append(clip(t, "v.ivf", "", "-c:v libvpx -deadline realtime"), make([]byte, 120)...)
	wantNumbers(t, decodeAll(t, write(t, "v.ivf", data), video.Options{}), 50, 1, "128x72")

	clear(data[packetStarts(t, data, "", 0)[25]:])
	if all, err := drain(open(t.Context(), t, write(t, "v.ivf", data), video.Options{})); !errors.Is(err, video.ErrTruncated) {
		t.Errorf("got %d frames and %v, want ErrTruncated", len(all), err)
	}
}

func TestAVIWithBytesBetweenChunksIsWhole(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	data := clip(t, "v.avi", "", "-c:v mpeg4 -sc_threshold 1000000")
	data = slices.Insert(data, bytes.LastIndex(data, []byte("idx1")), 0, 0)
	wantNumbers(t, decodeAll(t, write(t, "v.avi", data), video.Options{Keyframes: true}), 2, 25, "128x72")
}

func TestPauseKeepsLaterPositions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		content func(*testing.T) []byte
		last    time.Duration
	}{
		"v.ts":  {func(t *testing.T) []byte { return clip(t, "v.ts", pause, "") }, 61960 * time.Millisecond},
		"v.mpg": {func(t *testing.T) []byte { return clip(t, "v.mpg", pause+",noise=alls=30:allf=t", "-qp 10") }, 61960 * time.Millisecond},
		"joined.ts": {func(t *testing.T) []byte {
			return append(clip(t, "a.ts", "", "-frames:v 25"), clip(t, "b.ts", "", "-frames:v 25 -output_ts_offset 61")...)
		}, 61960 * time.Millisecond},
		"stray.ts": {func(t *testing.T) []byte {
			data := clip(t, "v.ts", "", "")
			data[packetStarts(t, data, "\x00\x00\x01\xe0", 0)[30]+10] += 16 // adds 12 minutes to one PTS
			return data
		}, 1960 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			all := decodeAll(t, write(t, name, c.content(t)), video.Options{})
			if last := all[len(all)-1]; len(all) != 50 || last.Number != 49 || last.PTS != c.last {
				t.Errorf("got %d frames up to number %d at %v, want 50 up to %v", len(all), last.Number, last.PTS, c.last)
			}
		})
	}
}

func TestFrameNumberIsTrueAtVariableRate(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, args := range map[string]string{"v.mp4": "-bf 2 -use_editlist 0", "v.mkv": "-bf 2", "v.avi": "-c:v mpeg4"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stored := &content{data: clip(t, name, pause, args)}
			for from, opts := range map[time.Duration]video.Options{61600 * time.Millisecond: {}, 0: {Keyframes: true}} {
				all, err := stored.decode(t, video.Period{From: from}, opts)
				if numbered := describe(t, all); err != nil || len(numbered) < 2 {
					t.Errorf("from %v: got %v and %v, want several frames", from, numbered, err)
				}
			}
		})
	}
}
