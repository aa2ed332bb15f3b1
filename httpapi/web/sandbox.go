package web

import (
	"mime"
	"strings"
)

// MediaPolicy is the Content-Security-Policy of a video or a sound. A browser plays it in a page
// of its own, which loads the same URL again and therefore needs its origin. No script runs.
const MediaPolicy = "default-src 'none'; media-src 'self'; sandbox allow-same-origin"

// IsMedia reports whether a response of this type may have MediaPolicy. Browsers take the last
// type of a list, and render any type with +xml as a document.
func IsMedia(contentType string) bool {
	if strings.Contains(contentType, ",") || strings.Contains(strings.ToLower(contentType), "+xml") {
		return false
	}

	mediaType, _, err := mime.ParseMediaType(contentType)
	return err == nil && (strings.HasPrefix(mediaType, "video/") || strings.HasPrefix(mediaType, "audio/"))
}
