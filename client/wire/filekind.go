package wire

// FileKind selects files by their extensions, in any letter case. The zero value selects all.
type FileKind string

// The kinds of files.
const (
	// KindImage leaves out RAW files, and the thumbnails that cameras write as .THM.
	KindImage FileKind = "image"
	// KindVideo leaves out the previews that cameras write as .LRV and .LRF.
	KindVideo FileKind = "video"
	KindAudio FileKind = "audio"
)

// Validate returns an ErrInvalidArgument that lists the kinds. It accepts the zero value.
func (k FileKind) Validate() error {
	switch k {
	case "", KindImage, KindVideo, KindAudio:
		return nil
	}
	return Errorf(CodeInvalidArgument, "%.100q is not a kind of file: give image, video or audio", string(k))
}
