package demo

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
)

// videoFrames is the length of the generated video. It exceeds wire.RunWindow.
const videoFrames = 75

// sums holds the SHA-256 of each frame by its meta and size.
type sums map[string][sha256.Size]byte

// playVideo decodes a generated video into the source as a run, and checks what each group gets, also
// behind a stage. It returns the number of frames. Without ffmpeg the run is empty, and only ends the source.
func playVideo(ctx context.Context, db *client.FrameDB, o Options, tag wire.NodeTag, sizes []string) (n int, err error) {
	dir, err := os.MkdirTemp("", "framedb-demo")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	path, want := filepath.Join(dir, "demo.mp4"), videoFrames
	err = video.Run(ctx, "", nil, nil, "-f", "lavfi", "-i", "testsrc2=size=320x180:rate=25", "-frames:v", strconv.Itoa(want), "-c:v", "mpeg4", "-q:v", "3", "file:"+path)
	switch {
	case errors.Is(err, images.ErrNoFFmpeg):
		o.Note("no video is decoded: " + err.Error())
		want = 0
	case err != nil:
		return 0, err
	default:
		o.Note(fmt.Sprintf("decoding a video of %d frames as a run", want))
	}
	part, staged := Part{Role: roleStage, Source: o.Source, NodeTag: tag, Frames: o.Frames, FPS: o.FPS}, false
	if want > 0 {
		if staged, err = beginStage(ctx, db, o, part); err != nil {
			return 0, err
		}
	}
	work, ctx := errgroup.WithContext(ctx)
	written, received, checked := sums{}, []sums{{}, {}, {}}, slices.Clone(groups[:])
	if staged {
		defer func() { err = errors.Join(err, removeStage(ctx, db.Client())) }()
		checked = append(checked, lastGroup)
		work.Go(func() error { return playStage(ctx, db, o, part) })
		work.Go(func() error { return watchStage(ctx, db, part, received[len(groups)]) })
	}
	for i, g := range groups {
		work.Go(func() error {
			return watchVideo(ctx, db, client.Consume{Sources: []string{string(o.Source)}, Group: g, KeepLast: maxFrames, Spread: true, NodeTag: tag, UntilEnd: true}, received[i])
		})
	}
	work.Go(func() error {
		run, err := db.Run(ctx, o.Source, client.RunOptions{WaitFor: checked})
		if err != nil {
			return err
		}
		if want > 0 {
			err = writeVideo(ctx, run, path, sizes, written)
		}
		return run.Finish(err)
	})
	if err := work.Wait(); err != nil {
		return 0, err
	}
	for i, g := range checked {
		if len(received[i]) != want || !isPartOf(received[i], written) {
			return 0, wire.Errorf(wire.CodeInternal, "group %s got %d of the video's %d frames, or changed ones", g, len(received[i]), want)
		}
	}
	return want, nil
}

func videoMeta(index int64) string { return fmt.Sprintf(`{"index":%d}`, index) }

func isPartOf(subset, all sums) bool {
	merged := maps.Clone(all)
	maps.Copy(merged, subset)
	return maps.Equal(merged, all)
}

// watchVideo notes each frame under its meta and size, until the run ends.
func watchVideo(ctx context.Context, db *client.FrameDB, in client.Consume, dst sums) error {
	consumer, err := db.Consume(ctx, in)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for frame, err := range consumer.All() {
		if err != nil {
			return err
		}
		if _, size, _ := wire.ParseDataKey(frame.Key); len(frame.Meta) > 0 { // the camera's frames have none
			dst[string(frame.Meta)+size] = sha256.Sum256(frame.Data)
		}
	}
	return nil
}

func writeVideo(ctx context.Context, run *client.Run, path string, sizes []string, dst sums) error {
	d, err := video.File{Path: path}.Decode(ctx, video.Options{Sizes: sizes})
	if err != nil {
		return err
	}
	defer d.Close()
	for {
		decoded, err := d.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		frame := ingest.Frame{Meta: videoMeta(int64(decoded.Index))}
		for _, p := range decoded.Pictures {
			frame.Sizes = append(frame.Sizes, ingest.Size{Name: p.Size, Data: p.Data})
			dst[frame.Meta+p.Size] = sha256.Sum256(p.Data)
		}
		if err := run.Put(frame); err != nil {
			return err
		}
	}
}
