package ingest

import (
	"encoding/binary"
	"strconv"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// A record of a spool is one frame for one target; integers are big endian:
//
//	0   1  version, 1
//	1   1  flags, of which a reader ignores unknown ones; 1: entry.Announce, 2: entry.unique,
//	       4: entry.masterOnly
//	2   2  replicas that must have the frame
//	4   8  epoch of the sequence number
//	12  8  sequence number in the partition
//	20 16  token
//	36     the frame with its key, reference count, TTL, time, format and meta, as in a
//	       stream of frames (client/ingest), in the sizes that the target gets
//
// The token replaces the frame's ID, so that field holds the arrival in Unix milliseconds.
// An agent that refuses the field "time" can thus drain the spool after a downgrade.
const (
	recordVersion  = 1
	recordHead     = 36
	flagGrouped    = 1
	flagUnique     = 2
	flagMasterOnly = 4
)

// payload encodes the entry as a record.
func (e *entry) payload() spool.Payload {
	b := make([]byte, 0, 512)
	b = append(b, recordVersion, 0)
	if e.Announce {
		b[1] |= flagGrouped
	}
	if e.unique {
		b[1] |= flagUnique
	}
	if e.masterOnly {
		b[1] |= flagMasterOnly
	}
	b = binary.BigEndian.AppendUint16(b, uint16(e.level.Replicas))
	b = binary.BigEndian.AppendUint64(b, e.seq.Epoch)
	b = binary.BigEndian.AppendUint64(b, e.seq.N)
	b = append(b, e.Token[:]...)
	f := ingest.Frame{
		Key: e.Key, ID: wire.RequestID(strconv.FormatInt(e.arrived.UnixMilli(), 10)), Count: &e.Count, TTL: e.TTL, Sizes: e.Sizes,
		Time: e.Time, Format: e.Format, Meta: e.Meta,
	}
	p := spool.Payload{f.Append(b)}
	for _, s := range e.Sizes {
		p = append(p, s.Data)
	}
	return p
}

// parseRecord decodes a record into an entry without a call. The entry's data alias the
// payload.
//
// Errors: ErrMalformed, ErrInvalidArgument.
func parseRecord(r spool.Record, source wire.SourceID, storage bool) (*entry, error) {
	b := r.Payload
	if len(b) < recordHead || b[0] != recordVersion {
		return nil, wire.Errorf(wire.CodeMalformed, "a record of %d bytes has an unknown version", len(b))
	}
	f, err := ingest.Unmarshal(b[recordHead:])
	if err != nil {
		return nil, err
	}
	if f.Count == nil || f.Key == (wire.FrameKey{}) {
		return nil, wire.Errorf(wire.CodeMalformed, "the record's frame has no key or count")
	}
	if err := f.Check(source); err != nil {
		return nil, err
	}
	e := &entry{
		Write: framewrite.Write{
			Key: f.Key, Sizes: f.Sizes, Count: *f.Count, TTL: f.TTL, Time: f.Time, Format: f.Format, Meta: f.Meta,
			Announce: b[1]&flagGrouped != 0, Token: frames.FrameToken(b[20:recordHead]),
		},
		level:   ingest.Level{Replicas: int(binary.BigEndian.Uint16(b[2:]))},
		seq:     frames.LaneSeq{Epoch: binary.BigEndian.Uint64(b[4:]), N: binary.BigEndian.Uint64(b[12:])},
		arrived: r.At, unique: b[1]&flagUnique != 0, masterOnly: b[1]&flagMasterOnly != 0,
	}
	if ms, err := strconv.ParseInt(string(f.ID), 10, 64); err == nil { // older records have none
		e.arrived = time.UnixMilli(ms)
	}
	if storage {
		e.Count = 0
	}
	e.complete()
	return e, nil
}

// expired subtracts the time spent in the spool from the frame's TTL, and reports whether
// the TTL has run out.
func (e *entry) expired(since time.Duration) bool {
	if e.TTL == 0 {
		return false
	}
	e.TTL = (e.TTL - max(since, 0)).Truncate(time.Millisecond)
	return e.TTL <= 0
}
