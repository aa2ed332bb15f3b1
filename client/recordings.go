package client

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Recording returns what the persistent instances hold of a source in a period. With
// segments, it also lists the objects.
//
// Errors: ErrNotFound (nothing is recorded in the period; the message names the nearest
// recording), ErrInvalidArgument, ErrUnavailable.
func (c *Client) Recording(ctx context.Context, source wire.SourceID, period wire.Period, segments bool) (wire.Recording, error) {
	r := recordingRequest(source, period).sub("ranges")
	if segments {
		r = r.with("segments", "true")
	}
	return doJSON[wire.Recording](ctx, c, r)
}

// RecordingMP4 writes a period of a source's recording to w as MP4, without its gaps.
// in.From is required. The call is not retried, and after an error the video is incomplete.
//
// Errors: those of [Client.Recording] and of w; ErrConflict (the period cannot be one video);
// ErrUnavailable, after the rest was written, if an instance that did not answer may hold a part of it.
func (c *Client) RecordingMP4(ctx context.Context, source wire.SourceID, period wire.Period, w io.Writer) error {
	clip, err := c.OpenRecording(source).MP4(ctx, period, RecordingOptions{NoWait: true})
	if err != nil {
		return err
	}
	defer clip.Close()

	_, err = io.Copy(w, clip)
	return err
}

func recordingRequest(source wire.SourceID, period wire.Period) request {
	r := newRequest(http.MethodGet, "/v1/recordings").at(source)
	for name, t := range map[string]time.Time{"from": period.From, "to": period.To} {
		if !t.IsZero() {
			r = r.with(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return r
}

const unstoredPath = "/v1/unstored"

// Unstored returns the segments of recordings that wait on the disks of the nodes.
func (c *Client) Unstored(ctx context.Context) (wire.Unstored, error) {
	return doJSON[wire.Unstored](ctx, c, newRequest(http.MethodGet, unstoredPath))
}

// DiscardUnstored deletes the segments of a stopped recording that wait on the disks of the nodes.
//
// Errors: ErrConflict (the recording has not been stopped), ErrInvalidArgument.
func (c *Client) DiscardUnstored(ctx context.Context, of wire.RecordingOf) (wire.Unstored, error) {
	r := newRequest(http.MethodDelete, unstoredPath).with("source", string(of.Source)).with("stage", string(of.Stage))
	return doJSON[wire.Unstored](ctx, c, r)
}
