package capture

import (
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/video"
)

func TestRecordURLSharesLoginOnlyOnCamerasHost(t *testing.T) {
	for url, want := range map[string]string{
		"rtsp://a:554/main":     "u:camera",
		"rtsp://a/main":         "u:camera",
		"rtsp://A:554/main":     "u:camera",
		"rtsps://a/main":        "",
		"rtsp://v:own@a:554/hd": "v:own",
		"rtsp://b:554/main":     "",
		"rtsp://a:555/main":     "",
		"http://a:554/main":     "",
	} {
		address, err := (&wire.IngestRecord{URL: url}).Address()
		if err != nil {
			t.Fatal(err)
		}

		in := settings{Address: wire.CameraAddress{Scheme: "rtsp", Host: "a:554", Path: "/sub", Login: "u:camera"}, RecordAddress: address}
		if got := in.recordAddress().Login; got != want {
			t.Errorf("%s: got the login %q, want %q", url, got, want)
		}
	}
}

func TestRecordURLLetsDecoderTimeFramesLikeItsRecording(t *testing.T) {
	decoder := new(video.Camera)
	newRun(t, ingest.Route{}).splitOffRecording(decoder)
	if !decoder.RecordedApart {
		t.Error("got a decoder that knows of no recording, want RecordedApart")
	}
}

func TestRecordURLIsPairedOnlyOnCamerasHost(t *testing.T) {
	for host, want := range map[string]bool{"a": true, "b": false} {
		c := newRun(t, ingest.Route{})
		c.settings.Address = wire.CameraAddress{Scheme: "rtsp", Host: "a:554", Path: "/sub"}
		c.settings.RecordAddress = wire.CameraAddress{Scheme: "rtsp", Host: host, Path: "/main"}

		if got := c.splitOffRecording(new(video.Camera)).Await != nil; got != want {
			t.Errorf("host %s: got a pair: %t, want %t", host, got, want)
		}
	}
}

// clockRecorder is a Recorder whose only recording notes its latest time.
type clockRecorder struct {
	video.Recording
	at time.Time
}

func (r *clockRecorder) Begin(wire.SourceID, wire.IngestRecord) (video.Recording, error) {
	return r, nil
}

func (r *clockRecorder) Clock(_ int64, at time.Time) { r.at = at }

func TestRecordOffsetMakesRecordingEarlier(t *testing.T) {
	recorder := new(clockRecorder)
	c := newRun(t, ingest.Route{})
	c.cfg.Recorder = recorder
	c.settings.Record = wire.IngestRecord{Instance: "archive", Offset: 200}

	now := time.Now()
	c.recordWithOffset().Clock(0, now)
	if got := recorder.at.Sub(now); got != -200*time.Millisecond {
		t.Errorf("got a time that is moved by %v, want -200ms", got)
	}
}
