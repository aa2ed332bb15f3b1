package appendonly

import (
	"encoding/binary"
)

// A snapshot (RDB) begins with its magic, such as "REDIS0010". Records follow, each with a byte
// for its kind: first the properties and function libraries, and then the keys.
const (
	magicLength    = 9
	checksumLength = 8 // after recordEnd

	recordLibrary  = 245 // one string: the code
	recordProperty = 250 // two strings: a name and a value
	recordEnd      = 255
)

// The first byte of a string gives its length or its encoding.
const (
	length14   = 0x40 // from here on, the low 6 bits and the next byte
	length32   = 0x80 // the next 4 bytes, big-endian
	integer8   = 0xC0 // an integer of 1 byte; the next two values stand for 2 and 4 bytes
	compressed = 0xC3 // the packed length, the full length, and LZF data
)

// snapshot reads a snapshot up to its first key. If it has none, the commands after it may have one.
func (s *scanner) snapshot() error {
	if err := s.skip(magicLength); err != nil {
		return err
	}

	for {
		kind, err := s.in.ReadByte()
		if err != nil {
			return err
		}
		if kind == recordEnd {
			if err := s.skip(checksumLength); err != nil {
				return err
			}
			return s.commands()
		}
		if kind != recordLibrary && kind != recordProperty {
			s.HasKeys = true
			return nil
		}

		text, err := s.snapshotString()
		if err != nil {
			return err
		}
		if kind == recordLibrary {
			s.library(string(text))
		} else if _, err := s.snapshotString(); err != nil {
			return err
		}
	}
}

// snapshotString reads a string. It returns nothing for an integer, or for a string above maxCode.
func (s *scanner) snapshotString() ([]byte, error) {
	next, err := s.in.Peek(1)
	if err != nil {
		return nil, err
	}

	switch first := next[0]; {
	case first == compressed:
		return s.compressedString()
	case first >= integer8 && first < compressed:
		return nil, s.skip(1 + 1<<(first-integer8))
	}

	size, err := s.length()
	if err != nil {
		return nil, err
	}
	return s.take(size)
}

func (s *scanner) compressedString() ([]byte, error) {
	if err := s.skip(1); err != nil {
		return nil, err
	}
	packedSize, err := s.length()
	if err != nil {
		return nil, err
	}
	fullSize, err := s.length()
	if err != nil {
		return nil, err
	}

	packed, err := s.take(packedSize)
	if err != nil || fullSize > maxCode {
		return nil, err
	}
	return unpack(packed)
}

func (s *scanner) length() (int64, error) {
	first, err := s.in.ReadByte()
	switch {
	case err != nil || first < length14:
		return int64(first), err
	case first < length32:
		low, err := s.in.ReadByte()
		return int64(first-length14)<<8 | int64(low), err
	case first == length32:
		var n uint32
		err := binary.Read(s.in, binary.BigEndian, &n)
		return int64(n), err
	}
	return 0, errFormat
}

// unpack decodes LZF. The top 3 bits of a control byte are 0 before literal bytes, and otherwise
// give the length of a repetition of earlier output.
func unpack(in []byte) (out []byte, err error) {
	const longRepetition = 7 // the next byte adds to the length

	for len(in) > 1 {
		length, low := int(in[0]>>5), int(in[0]&0x1F)
		in = in[1:]

		if length == 0 {
			literal := in[:min(low+1, len(in))]
			out = append(out, literal...)
			in = in[len(literal):]
			continue
		}

		if length == longRepetition && len(in) > 1 {
			length += int(in[0])
			in = in[1:]
		}
		distance := low<<8 + int(in[0]) + 1
		in = in[1:]
		if distance > len(out) {
			return nil, errFormat
		}

		for range length + 2 {
			out = append(out, out[len(out)-distance])
		}
	}
	return out, nil
}
