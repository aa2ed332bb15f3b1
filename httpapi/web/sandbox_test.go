package web

import "testing"

func TestIsMediaAcceptsOnlyOneTypeOfVideoOrAudio(t *testing.T) {
	for contentType, want := range map[string]bool{
		"video/mp4": true, "Audio/OGG": true, "video/webm; codecs=vp9": true,
		"": false, "video": false, "video/": false, "text/html": false, "text/html; a=video/mp4": false, "image/svg+xml": false,
		"video/mp4, text/html": false, "video/mp4; a=b,text/html": false, "video/a+XML": false, "video/mp4 text/html": false,
	} {
		if got := IsMedia(contentType); got != want {
			t.Errorf("%q: got %v, want %v", contentType, got, want)
		}
	}
}
