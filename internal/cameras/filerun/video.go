package filerun

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

// needsRun reports whether the inputs make a run: one of them is a video that can be read, or is
// no video while groups are awaited.
func (f *feeder) needsRun(ctx context.Context, inputs []ingestInput) (bool, error) {
	o := &f.opts
	if slices.ContainsFunc(inputs, ingestInput.isVideo) {
		if err := video.Check(ctx, o.Decoding); err != nil {
			return false, err
		}
	}
	pictures := len(inputs) == 0
	for _, in := range inputs {
		if !in.isVideo() {
			pictures = pictures || in.leftOut == nil
		} else if v, err := o.openVideo(ctx, in); err == nil || ctx.Err() != nil {
			f.opened = v
			return true, err
		}
	}
	return pictures && o.awaitsGroups() || f.progress != nil && f.progress.isResumed, nil
}

// videoTimes says when each of consecutive videos begins. Progress files have it.
type videoTimes struct {
	End     time.Time     `json:"end"` // of the former video; at first --start, or else now
	Begun   bool          `json:"begun,omitempty"`
	Shift   time.Duration `json:"shift_ns,omitempty"`
	Shifted bool          `json:"shifted,omitempty"` // Shift leads from creation times to those of --start
}

// begin returns the start of the next video, given its creation time or zero. A video begins where
// the former ended, unless it was created later.
func (t *videoTimes) begin(created time.Time, hasStart bool) time.Time {
	isFirst := !t.Begun
	if t.Begun = true; created.IsZero() {
		return t.End
	}
	if hasStart && !t.Shifted {
		t.Shift, t.Shifted = t.End.Sub(created), true
	}
	if created = created.Add(t.Shift); isFirst && !hasStart || created.After(t.End) {
		t.End = created
	}
	return t.End
}

// orLater returns other if it follows a video that ends no earlier than those before t.
func (t videoTimes) orLater(other videoTimes) videoTimes {
	if other.Begun && (!t.Begun || !other.End.Before(t.End)) {
		return other
	}
	return t
}

// fileMeta is the meta of a frame from a file.
type fileMeta struct {
	File     string  `json:"file"`
	Index    int64   `json:"index"`           // among the frames of the file that are sent
	Frame    *int64  `json:"frame,omitempty"` // among all frames of the file, if that is known
	Position float64 `json:"position"`        // seconds
	Unpadded string  `json:"unpadded_size,omitempty"`
}

func (m fileMeta) String() string {
	text, _ := json.Marshal(m) // cannot fail
	return string(text)
}

// openedVideo is the period of a video that ingest sends.
type openedVideo struct {
	video.File
	path   string
	object *objectReader       // nil for a file
	local  *client.LocalObject // the file of an object, or nil
}

// close may be called for nil.
func (v *openedVideo) close() {
	if v != nil && v.local != nil {
		v.local.Close()
	}
}

// openLocalVideo lets ffmpeg read the file of an object on this node. It returns nil if the object
// must be read by ranges. That also suits a period, because the agent verifies a file as a whole.
func (o *Options) openLocalVideo(ctx context.Context, in ingestInput) *openedVideo {
	if in.object == nil || o.Period != (video.Period{}) {
		return nil
	}

	local := in.object.openFile(ctx)
	if local == nil {
		return nil
	}

	file, err := video.Probe(ctx, "", local.Path)
	if err != nil {
		local.Close()
		return nil
	}
	return &openedVideo{File: file, path: in.path, local: local}
}

// openVideo reads the header of a video. After a success, the caller must close it.
func (o *Options) openVideo(ctx context.Context, in ingestInput) (v *openedVideo, err error) {
	if v = o.openLocalVideo(ctx, in); v != nil {
		return v, nil
	}

	v = &openedVideo{path: in.path}
	if in.object == nil {
		v.File, err = video.Probe(ctx, "", in.path)
	} else if v.object, err = in.object.open(ctx); err == nil {
		v.File, err = video.ProbeContent(ctx, "", io.NewSectionReader(v.object, 0, v.object.info.Size))
	}
	if err == nil {
		v.File, err = v.Within(ctx, "", o.Period)
	}
	return v, videoError(err)
}

// videoError gives the errors of bad input their code.
func videoError(err error) error {
	switch {
	case errors.Is(err, video.ErrNotVideo):
		return wire.Errorf(wire.CodeMalformed, "%v", err)
	case errors.Is(err, video.ErrBehindEnd):
		return wire.Errorf(wire.CodeInvalidArgument, "--from: %v", err)
	}
	return err
}

// video sends the frames of a video.
func (f *feeder) video(ctx context.Context, in ingestInput) error {
	v, err := f.opened, error(nil)
	if f.opened = nil; v == nil || v.path != in.path {
		v.close()
		if v, err = f.opts.openVideo(ctx, in); err != nil {
			return err
		}
	}
	defer v.close()

	if f.writer == nil {
		return errors.New("the file has changed since the command began: run it again")
	}
	d, err := v.Decode(ctx, f.opts.Decoding)
	if err != nil {
		return err
	}
	defer d.Close()
	times := f.ledger.beginVideo(f.times)
	start := times.begin(v.Created, !f.opts.Start.IsZero())
	for {
		frame, err := d.Next()
		if err != nil {
			times.End = start.Add(d.End())
			f.ledger.endVideo(times)
			f.times = f.times.orLater(times)
			if remark := d.Remark(); remark != "" && err == io.EOF {
				f.meter.reportLine(fmt.Sprintf("warning: %s: the video shows no damage, but ffmpeg remarks: %s", in.path, remark))
			}
			return v.finish(err)
		}
		if !f.ledger.take(frame.Index) {
			frame.Release()
			continue
		}
		meta := fileMeta{in.name, frame.Index, nil, float64(frame.PTS.Round(time.Microsecond).Microseconds()) / 1e6, frame.Unpadded}
		if frame.Number != video.NoNumber {
			meta.Frame = &frame.Number
		}
		if f.ended = f.writer.picture(frame, start.Add(frame.PTS), meta.String()); f.ended != nil {
			return f.ended
		}
	}
}

// finish returns the result of a video, given the last one of its decoder.
func (v *openedVideo) finish(err error) error {
	if err != io.EOF {
		return videoError(err)
	} else if v.object != nil {
		return v.object.verify()
	}
	return nil
}
