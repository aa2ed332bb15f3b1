package sharedmem

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// All packets begin with their kind; numbers are little endian; a text is its
// length (u16) and its bytes.
//
//	hello    1, u16 version, u64 reader, text token
//	welcome  2, u16 version, text code, text message
//	request  3, u8 flags (1 fresh, 2 formats), u16 n, n x u32 pin, text cluster, text host, u16 port, u16 n, n x text key,
//	         u16 n, n x u64 segment
//	answer   4, u16 n, n x (u64 segment, u64 size), u16 n, n x u64 segment,
//	         u16 n, n x (u8 status (+128 formatted), u32 pin, u64 segment, u64 offset, u64 length)
//	offer    5, u64 sent (ns), text cluster, text host, u16 port, u16 n, n x (text key, u32 length)
//	commit   6, u8 stored (0, 1, or 2 if also formatted), u64 mark
//	offer    7, u8 use (not 0), text format, and the fields of 5
//	kept     8, text descriptor
//	question 9, text cluster, text source
//	wanted   10, u16 n, n x text size
//	release  11, u16 n, n x (u64 segment, u64 offset, u64 length)
const (
	kindHello   = 1
	kindWelcome = 2
	kindRequest = 3
	kindAnswer  = 4
	kindOffer   = 5
	kindCommit  = 6

	kindOfferFor = 7
	kindKept     = 8
	kindQuestion = 9
	kindWanted   = 10
	kindRelease  = 11
)

const (
	flagFresh       = 1
	flagFormats     = 2
	statusFormatted = 128
)

var order = binary.LittleEndian

// Append appends the packet to b.
func (h *Hello) Append(b []byte) []byte {
	b = order.AppendUint16(append(b, kindHello), h.Version)
	b = order.AppendUint64(b, h.Reader)
	return appendText(b, h.Token)
}

// Parse decodes a packet. Like the other Parse methods, it returns wire.CodeMalformed for
// invalid input.
func (h *Hello) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindHello)
	*h = Hello{Version: p.u16(), Reader: p.u64(), Token: p.text()}
	return p.end("hello")
}

// Append appends the packet to b.
func (w *Welcome) Append(b []byte) []byte {
	b = order.AppendUint16(append(b, kindWelcome), w.Version)
	b = appendText(b, string(w.Code))
	return appendText(b, w.Message)
}

// Parse reads a packet.
func (w *Welcome) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindWelcome)
	*w = Welcome{Version: p.u16(), Code: wire.Code(p.text()), Message: p.text()}
	return p.end("welcome")
}

// Append appends the packet to b.
func (r *Request) Append(b []byte) []byte {
	var flags byte
	if r.Fresh {
		flags |= flagFresh
	}
	if r.Formats {
		flags |= flagFormats
	}
	b = order.AppendUint16(append(b, kindRequest, flags), uint16(len(r.Released)))
	for _, pin := range r.Released {
		b = order.AppendUint32(b, pin)
	}
	b = appendText(b, string(r.Cluster))
	b = appendText(b, r.Master.Host)
	b = order.AppendUint16(b, uint16(r.Master.Port))
	b = order.AppendUint16(b, uint16(len(r.Keys)))
	for _, key := range r.Keys {
		b = appendText(b, key)
	}
	b = order.AppendUint16(b, uint16(len(r.Segments)))
	for _, id := range r.Segments {
		b = order.AppendUint64(b, uint64(id))
	}
	return b
}

// Parse decodes a packet, reusing r's slices.
func (r *Request) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindRequest)
	flags := p.u8()
	if flags&^(flagFresh|flagFormats) != 0 {
		p.failed = true
	}
	r.Fresh, r.Formats = flags&flagFresh != 0, flags&flagFormats != 0
	r.Released = r.Released[:0]
	for range p.count(MaxReleased) {
		r.Released = append(r.Released, p.u32())
	}
	r.Cluster = wire.ClusterName(p.text())
	r.Master = wire.Endpoint{Host: p.text(), Port: int(p.u16())}
	r.Keys = r.Keys[:0]
	for range p.count(MaxKeys) {
		r.Keys = append(r.Keys, p.text())
	}
	r.Segments = r.Segments[:0]
	for range p.count(MaxKeys) {
		r.Segments = append(r.Segments, SegmentID(p.u64()))
	}
	return p.end("request")
}

// Append appends the packet to b.
func (a *Answer) Append(b []byte) []byte {
	b = order.AppendUint16(append(b, kindAnswer), uint16(len(a.Opened)))
	for _, s := range a.Opened {
		b = order.AppendUint64(order.AppendUint64(b, uint64(s.ID)), s.Size)
	}
	b = order.AppendUint16(b, uint16(len(a.Closed)))
	for _, id := range a.Closed {
		b = order.AppendUint64(b, uint64(id))
	}
	b = order.AppendUint16(b, uint16(len(a.Found)))
	for _, f := range a.Found {
		status := byte(f.Status)
		if f.Formatted {
			status |= statusFormatted
		}
		b = order.AppendUint32(append(b, status), f.Pin)
		b = order.AppendUint64(b, uint64(f.Segment))
		b = order.AppendUint64(b, f.Offset)
		b = order.AppendUint64(b, f.Length)
	}
	return b
}

// Parse decodes a packet, reusing a's slices.
func (a *Answer) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindAnswer)
	a.Opened = a.Opened[:0]
	for range p.count(MaxKeys) {
		a.Opened = append(a.Opened, Segment{ID: SegmentID(p.u64()), Size: p.u64()})
	}
	a.Closed = a.Closed[:0]
	for range p.count(math.MaxUint16) {
		a.Closed = append(a.Closed, SegmentID(p.u64()))
	}
	a.Found = a.Found[:0]
	for range p.count(MaxKeys) {
		status := p.u8()
		f := Found{Status: Status(status &^ statusFormatted), Formatted: status&statusFormatted != 0, Pin: p.u32()}
		f.Location = Location{Segment: SegmentID(p.u64()), Offset: p.u64(), Length: p.u64()}
		if f.Status < InMemory || f.Status > ReadRedis {
			p.failed = true
		}
		a.Found = append(a.Found, f)
	}
	return p.end("answer")
}

// Append appends the packet to b.
func (o *Offer) Append(b []byte) []byte {
	if o.Use == ForReaders {
		b = append(b, kindOffer)
	} else {
		b = appendText(append(b, kindOfferFor, byte(o.Use)), o.Format)
	}
	b = order.AppendUint64(b, uint64(o.Sent))
	b = appendText(b, string(o.Cluster))
	b = appendText(b, o.Master.Host)
	b = order.AppendUint16(b, uint16(o.Master.Port))
	b = order.AppendUint16(b, uint16(len(o.Values)))
	for _, v := range o.Values {
		b = order.AppendUint32(appendText(b, v.Key), v.Length)
	}
	return b
}

// Parse reads a packet.
func (o *Offer) Parse(packet []byte) error {
	p := parser{rest: packet}
	*o = Offer{}
	if kind := p.u8(); kind != kindOffer {
		o.Use, o.Format = Use(p.u8()), p.text()
		p.failed = p.failed || kind != kindOfferFor || o.Use != ForConsumers && o.Use != ForKeeping
	}
	o.Sent, o.Cluster = time.Duration(p.u64()), wire.ClusterName(p.text())
	o.Master = wire.Endpoint{Host: p.text(), Port: int(p.u16())}
	for range p.count(MaxKeys) {
		o.Values = append(o.Values, Value{Key: p.text(), Length: p.u32()})
	}
	return p.end("offer")
}

// Append appends the packet to b.
func (c *Commit) Append(b []byte) []byte {
	var stored byte
	if c.Stored {
		stored = 1
		if c.Formatted {
			stored = 2
		}
	}
	return order.AppendUint64(append(b, kindCommit, stored), uint64(c.Mark))
}

// Parse reads a packet.
func (c *Commit) Parse(packet []byte) error {
	p := parser{rest: packet}
	p.kind(kindCommit)
	stored := p.u8()
	if stored > 2 {
		p.failed = true
	}
	*c = Commit{Stored: stored > 0, Formatted: stored == 2, Mark: int64(p.u64())}
	return p.end("commit")
}

func appendText(b []byte, s string) []byte {
	return append(order.AppendUint16(b, uint16(len(s))), s...)
}

// parser decodes a packet. After a failure its methods return zero values.
type parser struct {
	rest   []byte
	failed bool
}

// take returns the next n bytes, or nil.
func (p *parser) take(n int) []byte {
	if p.failed || len(p.rest) < n {
		p.failed = true
		return nil
	}
	b := p.rest[:n]
	p.rest = p.rest[n:]
	return b
}

func (p *parser) u8() uint8 {
	if b := p.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (p *parser) u16() uint16 {
	if b := p.take(2); b != nil {
		return order.Uint16(b)
	}
	return 0
}

func (p *parser) u32() uint32 {
	if b := p.take(4); b != nil {
		return order.Uint32(b)
	}
	return 0
}

func (p *parser) u64() uint64 {
	if b := p.take(8); b != nil {
		return order.Uint64(b)
	}
	return 0
}

func (p *parser) text() string { return string(p.take(int(p.u16()))) }

// count reads how many elements follow, at most limit.
func (p *parser) count(limit int) int {
	n := int(p.u16())
	if n > limit || n > len(p.rest) {
		p.failed = true
		return 0
	}
	return n
}

func (p *parser) kind(want uint8) {
	if p.u8() != want {
		p.failed = true
	}
}

// end returns an error if the packet was invalid or has trailing bytes.
func (p *parser) end(packet string) error {
	if p.failed || len(p.rest) > 0 {
		return fmt.Errorf("shared memory socket: %w", wire.Errorf(wire.CodeMalformed, "malformed %s packet", packet))
	}
	return nil
}
