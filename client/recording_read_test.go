package client_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

func TestRecordingReadersFailIfASilentBucketMayHoldMore(t *testing.T) {
	t.Parallel()
	closed := wire.Period{From: time.Unix(1e9, 0), To: time.Unix(1e9+60, 0)}
	silent, gaps := []wire.FrameDBID{"archive"}, []wire.Period{closed}

	for name, c := range map[string]struct {
		asked  wire.Period
		covers wire.Coverage
		want   error
	}{
		"a gap":             {closed, wire.Coverage{Gaps: gaps, Unreachable: silent}, wire.ErrUnavailable},
		"an open end":       {wire.Period{From: closed.From}, wire.Coverage{Unreachable: silent}, wire.ErrUnavailable},
		"an open start":     {wire.Period{To: closed.To}, wire.Coverage{Unreachable: silent}, wire.ErrUnavailable},
		"no gap":            {closed, wire.Coverage{Unreachable: silent}, nil},
		"no silent buckets": {closed, wire.Coverage{Gaps: gaps}, nil},
	} {
		agent := newFakeAgent(t, func(w http.ResponseWriter, _ *http.Request) {
			header, _ := json.Marshal(c.covers)
			w.Header().Set(wire.HeaderCovers, string(header))
		})
		r := newClient(t, client.Config{Addrs: []string{agent.URL}}).OpenRecording("gate")

		clip, clipErr := r.MP4(t.Context(), c.asked, client.RecordingOptions{})
		frames, framesErr := r.Frames(t.Context(), c.asked, client.RecordingOptions{})
		results, resultsErr := r.Results(t.Context(), c.asked, client.ResultsOptions{})
		if err := errors.Join(clipErr, framesErr, resultsErr); err != nil {
			t.Fatal(err)
		}

		_, clipErr = io.ReadAll(clip)
		for _, framesErr = range frames.All() {
		}
		for _, resultsErr = range results.All() {
		}
		for reader, got := range map[string]error{"clip": clipErr, "frames": framesErr, "results": resultsErr} {
			if !errors.Is(got, c.want) {
				t.Errorf("%s, %s: got %v, want %v", name, reader, got, c.want)
			}
		}

		clip.Close()
		frames.Close()
		results.Close()
	}
}
