package ingest

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestRecordURLSharesLoginOnlyOnCamerasHost(t *testing.T) {
	for url, want := range map[string]string{
		"rtsp://a:554/main":     "u:camera",
		"rtsp://v:own@a:554/hd": "v:own",
		"rtsp://b:554/main":     "",
		"rtsp://a:555/main":     "",
		"http://a:554/main":     "",
	} {
		address, err := (&wire.IngestRecord{URL: url}).Address()
		if err != nil {
			t.Fatal(err)
		}

		in := CameraInput{Address: wire.CameraAddress{Scheme: "rtsp", Host: "a:554", Path: "/sub", Login: "u:camera"}, RecordAddress: address}
		if got := in.recordAddress().Login; got != want {
			t.Errorf("%s: got the login %q, want %q", url, got, want)
		}
	}
}
