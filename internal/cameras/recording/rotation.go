package recording

import "github.com/framedb/framedb/client/wire"

// AssumeRotation gives a camera's present setting to the video that does not say how to turn it.
func AssumeRotation(segments []Segment, degrees int) {
	for i := range segments {
		if s := &segments[i]; s.Kind == wire.RecordedVideo && s.Rotate == nil {
			s.Rotate = &degrees
		}
	}
}

// rotationOf returns by how many degrees the reader turns a segment.
func (r *Reader) rotationOf(s *Segment) int {
	if !r.Upright || s.Rotate == nil {
		return 0
	}
	return *s.Rotate
}
