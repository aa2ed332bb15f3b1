package video_test

import (
	"bytes"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// BenchmarkVerdicts counts the right verdicts for each container, and logs the wrong ones. Some
// are unavoidable, so this is no test. A file is whole if it gives the pixels of the original.
func BenchmarkVerdicts(b *testing.B) {
	const vp8 = "-c:v libvpx -deadline realtime"
	for _, c := range []struct{ name, args string }{
		{"v.mp4", "-movflags +faststart"}, {"fragmented.mp4", "-movflags frag_keyframe+empty_moov"},
		{"v.mkv", "-bf 2 -cluster_time_limit 400"}, {"v.webm", vp8 + " -cluster_time_limit 400"},
		{"v.ogv", vp8}, {"v.ivf", vp8}, {"v.flv", ""}, {"v.ts", ""}, {"v.nut", ""},
		{"v.avi", "-c:v mpeg4"}, {"v.wmv", "-c:v wmv2"}, {"v.mpg", "-c:v mpeg2video"}, {"v.mxf", "-c:v mpeg2video"},
	} {
		b.Run(c.name, func(b *testing.B) {
			spec := videotest.Spec{Name: c.name, Frames: 100, Width: 64, Height: 64, Filter: "noise=alls=20:allf=t", Args: strings.Fields("-g 10 " + c.args)}
			data, err := os.ReadFile(videotest.File(b, spec))
			if err != nil {
				b.Fatal(err)
			}
			countVerdicts(b, data)
		})
	}
}

func countVerdicts(b *testing.B, data []byte) {
	original, err := pixelsOf(b, data)
	if err != io.EOF {
		b.Fatalf("got %v for the original, want its end", err)
	}

	counts := map[string]float64{"whole": 1, "accepted": 1, "holes": 0, "noticed": 0}
	for name, variant := range variantsOf(data) {
		pixels, err := pixelsOf(b, variant)
		isWhole := bytes.Equal(pixels, original)
		kind, right := "holes", "noticed"
		if isWhole {
			kind, right = "whole", "accepted"
		}

		counts[kind]++
		if isWhole == (err == io.EOF) {
			counts[right]++
		} else {
			b.Logf("%s: %d %% of the frames, then %v", name, 100*len(pixels)/len(original), err)
		}
	}

	for unit, n := range counts {
		b.ReportMetric(n, unit)
	}
}

func variantsOf(data []byte) map[string][]byte {
	from, to := len(data)*2/5, len(data)*3/5
	return map[string][]byte{
		"padded":          slices.Concat(data, make([]byte, 100<<10)),
		"a fifth zeroed":  slices.Concat(data[:from], make([]byte, to-from), data[to:]),
		"a fifth removed": slices.Concat(data[:from], data[to:]),
		"the end zeroed":  slices.Concat(data[:to], make([]byte, len(data)-to)),
		"the end removed": data[:to],
	}
}

// pixelsOf returns the pixels of all frames, and the error that follows them.
func pixelsOf(b *testing.B, data []byte) (pixels []byte, err error) {
	f, err := video.ProbeContent(b.Context(), "", io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
	if err != nil {
		return nil, err
	}
	d, err := f.Decode(b.Context(), video.Options{Pixels: wire.PixelsBGR24})
	if err != nil {
		return nil, err
	}
	defer d.Close()

	for {
		frame, err := d.Next()
		if err != nil {
			return pixels, err
		}
		pixels = append(pixels, frame.Pictures[0].Data...)
		frame.Release()
	}
}
