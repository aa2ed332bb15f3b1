package video

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"os"
	"time"
)

// structure is what the heads of a file's packets say about it, whatever ffmpeg says.
type structure struct {
	end   chainEnd
	fault int64   // the offset that end is about
	hole  *damage // in a format whose heads have times
}

// readStructure looks for the holes and ends that ffmpeg may pass in silence.
func (f File) readStructure() (s structure, err error) {
	err = f.read(func(data *io.SectionReader) (err error) {
		switch chunks, isChain := chunkFormatOf(f.format); {
		case isChain:
			s.end, s.fault, err = chunks.follow(data)
		case f.format == "asf" || f.format == "mpegts":
			r := &watchedReader{Reader: data}
			s.hole = findHole(f.format, r)
			err = r.err
		case f.format == "mxf" || f.format == "ivf" || (f.format == "flv" && !endsWithFLVTag(data)):
			s.end = chainPadded // nothing speaks against the declared duration
		}
		return err
	})
	if err != nil {
		return structure{}, err
	}
	return s, nil
}

// read calls use with the file's bytes.
func (f File) read(use func(*io.SectionReader) error) error {
	if f.content != nil {
		if err := use(io.NewSectionReader(f.content, 0, f.size)); err != nil {
			return fmt.Errorf("%w: %w", ErrUnreadable, err)
		}
		return nil
	}

	file, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer file.Close()
	return use(io.NewSectionReader(file, 0, f.size))
}

// watchedReader remembers an error, which findHole takes for the end.
type watchedReader struct {
	io.Reader
	err error
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

func findHole(format string, r io.Reader) *damage {
	if format == "asf" {
		return findHoleInASF(bufio.NewReaderSize(r, maxASFHeader))
	}
	return findHoleInTS(bufio.NewReaderSize(r, 64<<10))
}

const (
	// maxASFHeader is how much of a header is searched for asfProperties, the GUID of the object
	// that describes the packets.
	maxASFHeader  = 1 << 20
	asfProperties = "\xa1\xdc\xab\x8c\x47\xa9\xcf\x11\x8e\xe4\x00\xc0\x0c\x20\x53\x65"
	// The lengths of the header's own fields, of the properties, of the data's own fields, and of
	// the longest head of a packet up to its time.
	asfHeaderHead, asfPropertiesSize, asfDataHead, asfPacketHead = 30, 104, 50, 33
)

// findHoleInASF checks that each packet that the header declares has a head. All have one size.
func findHoleInASF(r *bufio.Reader) *damage {
	header, _ := r.Peek(maxASFHeader) // the file may be shorter
	le, at := binary.LittleEndian, uint64(asfHeaderHead)
	for ; at+asfPropertiesSize <= uint64(len(header)) && string(header[at:at+16]) != asfProperties; at += min(max(le.Uint64(header[at+16:]), 1), maxASFHeader) {
	}
	if at+asfPropertiesSize > uint64(len(header)) {
		return nil
	}
	packets, isLive, size := le.Uint64(header[at+56:]), header[at+88]&1 != 0, le.Uint32(header[at+92:])
	if isLive || size < asfPacketHead || size > 64<<10 || size != le.Uint32(header[at+96:]) {
		return nil
	}
	var hole *damage
	var sent time.Duration // of the latest good packet
	for skip := int(min(le.Uint64(header[16:]), 1<<30)) + asfDataHead; packets > 0; packets, skip = packets-1, int(size) {
		_, _ = r.Discard(skip) // Peek fails too
		packet, err := r.Peek(int(size))
		at, isGood := time.Duration(0), err == nil
		if isGood {
			at, isGood = asfSendTime(packet)
		}
		switch {
		case isGood && hole != nil:
			hole.to = at
			return hole
		case isGood:
			sent = at
		case hole == nil:
			hole = &damage{sent, sent, "packets of ASF are missing"}
		}
		if err != nil {
			break
		}
	}
	return hole
}

// asfSendTime reads the head of a packet, and reports whether it is one.
func asfSendTime(packet []byte) (time.Duration, bool) {
	if packet[0]&0x80 != 0 { // error correction comes first
		packet = packet[1+packet[0]&15:]
	}
	at := 2
	for _, shift := range []int{5, 1, 3} { // the fields for length, sequence and padding
		at += []int{0, 1, 2, 4}[packet[0]>>shift&3]
	}
	return time.Duration(binary.LittleEndian.Uint32(packet[at:])) * time.Millisecond, packet[1]>>6 == 1
}

// findHoleInTS looks for a gap in the video's timestamps across which the packet counter of any
// stream breaks. Either alone is harmless: rates vary, and whole files are joined. ffmpeg watches
// only the video's counter, which has four bits and so fits after one cut in 16.
func findHoleInTS(r *bufio.Reader) *damage {
	type stream struct {
		counter byte
		gaps    int // of the video, before its latest packet
	}
	streams, video := map[uint16]stream{}, -1
	var first, last, step int64
	var gap damage
	gaps := 0
	isJoint := false // the latest table of programs had the counter 0
	for packet := range tsPackets(r) {
		id, counter, hasPayload := binary.BigEndian.Uint16(packet[1:])&0x1fff, packet[3]&15, packet[3]&0x10 != 0
		if !hasPayload || id == 0x1fff { // these are not counted
			continue
		}
		if id == 0 {
			isJoint = counter == 0
		}
		if ticks, ok := videoTimestamp(packet); ok && video < 0 {
			video, first, last = int(id), ticks, ticks
		} else if ok && video == int(id) && ticks != last {
			if step > 0 && 2*(ticks-last) > 3*step && last >= first {
				gap, gaps = damage{ticksToDuration(last + step - first), ticksToDuration(ticks - first), "packets of MPEG-TS are missing"}, gaps+1
			}
			step, last = ticks-last, ticks
		}
		// A packet may be repeated, and its adaptation field may announce a break. Where another file
		// begins, each stream counts from 0.
		isAnnounced := packet[3]&0x20 != 0 && packet[4] > 0 && packet[5]&0x80 != 0
		if s, known := streams[id]; known && s.gaps < gaps && (counter-s.counter)&15 > 1 && !isAnnounced && (counter != 0 || !isJoint) {
			return &gap
		}
		streams[id] = stream{counter, gaps}
	}
	return nil
}

// tsPackets yields each packet that the next one follows at one of the usual distances.
func tsPackets(r *bufio.Reader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for stride := 0; ; {
			ahead, _ := r.Peek(2*204 + 1) // the last packets cannot show a hole
			if len(ahead) <= 2*204 {
				return
			}
			for _, n := range []int{tsPacket, 192, 204} {
				if stride == 0 && ahead[0] == tsSync && ahead[n] == tsSync && ahead[2*n] == tsSync {
					stride = n
				}
			}
			skip := 1
			if stride > 0 && ahead[0] == tsSync && ahead[stride] == tsSync {
				if skip = stride; !yield(ahead[:tsPacket]) {
					return
				}
			}
			_, _ = r.Discard(skip) // they are buffered
		}
	}
}

// videoTimestamp returns the DTS, or else the PTS, if the packet begins a frame of video.
func videoTimestamp(packet []byte) (ticks int64, ok bool) {
	pes := packet[4:]
	if packet[3]&0x20 != 0 {
		pes = pes[min(1+int(pes[0]), len(pes)):]
	}
	if packet[1]&0x40 == 0 || len(pes) < 19 || string(pes[:3]) != "\x00\x00\x01" || pes[3]>>4 != 0xe || pes[7]&0x80 == 0 {
		return 0, false
	}
	t := pes[9+5*(pes[7]>>6&1):]
	return int64(t[0]>>1&7)<<30 | int64(binary.BigEndian.Uint16(t[1:])>>1)<<15 | int64(binary.BigEndian.Uint16(t[3:])>>1), true
}
