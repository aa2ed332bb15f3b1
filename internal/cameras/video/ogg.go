package video

import (
	"io"
	"math"
	"os"
	"strings"
)

// maxOggPage is the length of the longest page. ffmpeg searches that far for the next one.
const maxOggPage = oggHead + math.MaxUint8 + math.MaxUint8*math.MaxUint8

// hideOggPadding keeps from ffmpeg what follows the last page of a whole Ogg. It would report a
// long padding in the same words as a hole.
func (f *File) hideOggPadding() error {
	return f.read(func(data *io.SectionReader) error {
		tail := io.NewSectionReader(data, max(0, f.size-maxOggPage), maxOggPage)
		if hasPage, err := contains(tail, oggSignature); hasPage || err != nil {
			return err
		}

		pages, _ := chunkFormatOf(f.format)
		end, length, err := pages.follow(data)
		if err != nil || end != chainPadded {
			return err
		}

		var whole io.ReaderAt = pathReader(f.Path)
		if f.content != nil {
			whole = f.content
		}
		f.content, f.size = io.NewSectionReader(whole, 0, length), length
		return nil
	})
}

// pathReader opens its file for each read, because nobody closes a File.
type pathReader string

func (path pathReader) ReadAt(p []byte, offset int64) (int, error) {
	file, err := os.Open(string(path))
	if err != nil {
		return 0, err
	}
	defer file.Close()
	return file.ReadAt(p, offset)
}

// noteOggJoint reports whether a message is about the comments of the next video in a chained Ogg.
// The decoder of Theora rejects that packet, and ffmpeg then says so once more.
func (h *health) noteOggJoint(text string) bool {
	switch {
	case h.format == "ogg" && strings.HasPrefix(text, "Header packet passed to frame decoder"):
		h.hasJoint, h.rejectsHeader = true, true
	case h.rejectsHeader && lostPacket.MatchString(text):
		h.rejectsHeader = false
	default:
		return false
	}
	return true
}
