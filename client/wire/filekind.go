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
	// KindTable has the files that a job on rows reads, also compressed ones. It leaves out .txt.
	KindTable FileKind = "table"
)

// Validate returns an ErrInvalidArgument that lists the kinds. It accepts the zero value.
func (k FileKind) Validate() error {
	switch k {
	case "", KindImage, KindVideo, KindAudio, KindTable:
		return nil
	}
	return Errorf(CodeInvalidArgument, "%.100q is not a kind of file: give image, video, audio or table", string(k))
}
