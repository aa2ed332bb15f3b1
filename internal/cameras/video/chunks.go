package video

import (
	"bytes"
	"encoding/binary"
	"io"
	"math"
	"regexp"
)

// MP4, AVI and Ogg are chains of chunks, each of which begins with its length. ffmpeg skips a
// break in these chains, or stops at it, without a word. This file follows them by their heads.

// chunk is what the head of a box, a chunk or a page says.
type chunk struct {
	length   int64 // up to the next head
	hasMedia bool  // frames are missing if it is cut off
	isOpen   bool  // it says that its stream goes on
	// The chunks of one stream count up. A sequence of 0 is none, or the first.
	stream, sequence uint32
}

// chunkFormat describes the chain of one container.
type chunkFormat struct {
	headSize int
	// parse reports whether head is one. It has headSize bytes, with zeros behind the file's end.
	parse func(head []byte) (chunk, bool)
	// signature is a part of each head before video.
	signature string
}

// chunkFormatOf takes ffmpeg's name of a container.
func chunkFormatOf(format string) (chunkFormat, bool) {
	switch format {
	case "mov":
		return chunkFormat{24, parseBox, "\x00\x00\x00\x10mfhd"}, true
	case "avi":
		return chunkFormat{12, parseRIFFChunk, "00dc"}, true
	case "ogg":
		return chunkFormat{oggHead + math.MaxUint8, parseOggPage, oggSignature}, true
	}
	return chunkFormat{}, false
}

// chainEnd says how a chain of chunks ends.
type chainEnd int

const (
	chainWhole   chainEnd = iota // with the file
	chainPadded                  // before bytes that have no video, such as a camera's trailer
	chainCut                     // within media
	chainBroken                  // before more video
	chainSkipped                 // like the first two, but it leaves out sequence numbers
)

// follow returns how the chain ends, and the offset of its fault.
func (f chunkFormat) follow(data *io.SectionReader) (end chainEnd, fault int64, err error) {
	head := make([]byte, f.headSize)
	sequences := map[uint32]uint32{}
	open := map[uint32]bool{}

	for at := int64(0); at < data.Size(); {
		clear(head)
		if _, err := data.ReadAt(head, at); err != nil && err != io.EOF {
			return end, at, err
		}

		c, isHead := f.parse(head)
		fits := c.length <= data.Size()-at
		if isHead && !fits && c.hasMedia {
			return chainCut, at, nil
		}
		if !isHead || !fits {
			resumes, err := contains(io.NewSectionReader(data, at, data.Size()-at), f.signature)
			switch {
			case resumes:
				return chainBroken, at, nil
			case len(open) > 0:
				return chainCut, at, err
			case end == chainSkipped:
				return end, fault, err
			}
			return chainPadded, at, err
		}

		if c.isOpen {
			open[c.stream] = true
		} else {
			delete(open, c.stream)
		}

		if c.sequence > 0 {
			if previous := sequences[c.stream]; previous > 0 && c.sequence > previous+1 && end == chainWhole {
				end, fault = chainSkipped, at
			}
			sequences[c.stream] = c.sequence
		}
		if c.length == 0 { // nothing behind it matters
			break
		}
		at += c.length
	}
	return end, fault, nil
}

// contains reports whether data has the text.
func contains(data *io.SectionReader, text string) (bool, error) {
	block := make([]byte, 64<<10)
	for at := int64(0); at < data.Size(); at += int64(len(block) - len(text)) {
		n, err := data.ReadAt(block, at)
		if err != nil && err != io.EOF {
			return false, err
		}
		if bytes.Contains(block[:n], []byte(text)) {
			return true, nil
		}
	}
	return false, nil
}

var (
	chunkName = regexp.MustCompile(`^[\w ]{4}$`)
	aviMedia  = regexp.MustCompile(`^\d\d(dc|db|wb)$`)
)

// parseBox reads the head of a box at the top of an MP4. ffmpeg itself notices media that is cut
// off, because the index names it.
func parseBox(head []byte) (chunk, bool) {
	c := chunk{length: int64(binary.BigEndian.Uint32(head))}
	if c.length == 1 {
		c.length = int64(binary.BigEndian.Uint64(head[8:]))
	}

	if string(head[4:8]) == "moof" {
		c.hasMedia = true
		if string(head[12:16]) == "mfhd" {
			c.sequence = binary.BigEndian.Uint32(head[20:])
		}
	}
	return c, chunkName.Match(head[4:8]) && (c.length == 0 || c.length >= 8)
}

// parseRIFFChunk reads the head of a chunk of AVI. It enters the lists that have media.
func parseRIFFChunk(head []byte) (chunk, bool) {
	name, list := string(head[:4]), string(head[8:12])
	if name == "RIFF" || (name == "LIST" && (list == "movi" || list == "rec ")) {
		return chunk{length: 12}, true
	}

	size := int64(binary.LittleEndian.Uint32(head[4:]))
	return chunk{length: 8 + size + size%2, hasMedia: aviMedia.MatchString(name)}, chunkName.MatchString(name)
}

// A page of Ogg begins with oggHead bytes. The last counts the lengths that follow.
const (
	oggHead      = 27
	oggSignature = "OggS\x00"
	oggLastPage  = 4 // the flag, behind the signature, that ends a stream
)

func parseOggPage(head []byte) (chunk, bool) {
	c := chunk{length: oggHead, hasMedia: true, stream: binary.LittleEndian.Uint32(head[14:]), sequence: binary.LittleEndian.Uint32(head[18:])}
	c.isOpen = head[len(oggSignature)]&oggLastPage == 0
	for _, length := range head[oggHead:][:head[oggHead-1]] {
		c.length += 1 + int64(length)
	}
	return c, bytes.HasPrefix(head, []byte(oggSignature))
}

// endsWithFLVTag reports whether the last tag of an FLV is whole. Its length stands on both its sides.
func endsWithFLVTag(data *io.SectionReader) bool {
	const tagHead = 11
	var before, behind [4]byte

	_, _ = data.ReadAt(behind[:], data.Size()-4) // zeros do not match
	length := int64(binary.BigEndian.Uint32(behind[:]))
	_, _ = data.ReadAt(before[:], data.Size()-4-length)

	return int64(binary.BigEndian.Uint32(before[:])&0xffffff)+tagHead == length
}
