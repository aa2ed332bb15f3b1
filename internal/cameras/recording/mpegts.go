package recording

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"time"
)

// This file reads the MPEG-TS (ISO/IEC 13818-1) that ffmpeg writes for one video stream. Each
// frame is one PES packet, whose header lies in its first TS packet.
const (
	packetSize = 188
	syncByte   = 0x47
	// Timestamps count tickRate ticks per second, modulo tickWrap: 26.5 hours.
	tickRate = 90_000
	tickWrap = 1 << 33
)

func ticksOf(d time.Duration) int64 {
	return int64(d/time.Second)*tickRate + int64((d%time.Second*tickRate).Round(time.Second)/time.Second)
}

func durationOf(ticks int64) time.Duration {
	return time.Duration(ticks/tickRate)*time.Second + time.Duration(ticks%tickRate)*time.Second/tickRate
}

// ticksAfter returns how far timestamp a lies after b, given that they are less than 13 hours apart.
func ticksAfter(a, b int64) int64 { return (a-b+tickWrap/2)&(tickWrap-1) - tickWrap/2 }

// timeOf returns the time of a timestamp in a segment of video.
func timeOf(s *Segment, stamp int64) time.Time {
	return s.From.Add(durationOf(ticksAfter(stamp, s.PTS)))
}

type packet [packetSize]byte

func (p *packet) pid() uint16 { return binary.BigEndian.Uint16(p[1:]) & 0x1fff }

// starts returns the payload if a table or a PES packet begins with it.
func (p *packet) starts() []byte {
	if p[1]&0x40 == 0 {
		return nil
	}
	return p.payload()
}

func (p *packet) payload() []byte {
	at := 4
	if p[3]&0x20 != 0 { // an adaptation field
		at += 1 + int(p[4])
	}
	if p[3]&0x10 == 0 || at >= packetSize {
		return nil
	}
	return p[at:]
}

// stamps returns the fields that hold the timestamps of the frame that begins in p, or nil.
// Both are the same field if the frame is shown when it is decoded.
func (p *packet) stamps() (pts, dts []byte) {
	pes := p.starts()
	if len(pes) < 19 || string(pes[:3]) != "\x00\x00\x01" || pes[7]&0x80 == 0 {
		return nil, nil
	}
	if pes[7]&0x40 == 0 {
		return pes[9:14], pes[9:14]
	}
	return pes[9:14], pes[14:19]
}

func (p *packet) isKeyframe() bool { return p[3]&0x20 != 0 && p[4] > 0 && p[5]&0x40 != 0 }

// codec returns the name of the first stream's encoding if p has the program map.
func (p *packet) codec() (name string, isMap bool) {
	t := p.starts()
	if len(t) < 13 || t[0] != 0 || t[1] != 2 {
		return "", false
	}
	if stream := 13 + int(binary.BigEndian.Uint16(t[11:])&0xfff); stream < len(t) {
		name = map[byte]string{0x02: "mpeg2video", 0x10: "mpeg4", 0x1b: "h264", 0x24: "hevc"}[t[stream]]
	}
	return name, true
}

func readStamp(b []byte) int64 {
	return int64(b[0]>>1&7)<<30 | int64(binary.BigEndian.Uint16(b[1:])>>1)<<15 | int64(binary.BigEndian.Uint16(b[3:])>>1)
}

// writeStamp writes t modulo tickWrap.
func writeStamp(b []byte, t int64) {
	b[0] = b[0]&0xf1 | byte(t>>30&7)<<1
	binary.BigEndian.PutUint16(b[1:], uint16(t>>15)<<1|1)
	binary.BigEndian.PutUint16(b[3:], uint16(t)<<1|1)
}

// restamp replaces the timestamps of the frame that begins in p. The program clock, by which players
// pace themselves, moves with the DTS.
func (p *packet) restamp(pts, dts int64) {
	shown, due := p.stamps()
	if hasClock := p[3]&0x20 != 0 && p[4] >= 7 && p[5]&0x10 != 0; hasClock {
		// The clock has the first 33 of these 64 bits.
		binary.BigEndian.PutUint64(p[6:], binary.BigEndian.Uint64(p[6:])+uint64(dts-readStamp(due))<<31)
	}
	writeStamp(due, dts)
	writeStamp(shown, pts)
}

// errCutOff is returned for a stream that ends in the middle of a packet or has lost its form.
var errCutOff = errors.New("the MPEG-TS is cut off")

// eachPacket calls f for each packet of r with its offset, until f returns false.
func eachPacket(r io.Reader, f func(p *packet, offset int64) bool) error {
	buffered := bufio.NewReaderSize(r, 64<<10)
	var p packet
	for offset := int64(0); ; offset += packetSize {
		switch _, err := io.ReadFull(buffered, p[:]); {
		case err == io.EOF:
			return nil
		case err == io.ErrUnexpectedEOF || err == nil && p[0] != syncByte:
			return errCutOff
		case err != nil || !f(&p, offset):
			return err
		}
	}
}
