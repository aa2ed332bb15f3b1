package sharedmem

import (
	"fmt"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// segments are the segments that this program has mapped.
type segments struct {
	mu   sync.Mutex
	byID map[SegmentID]*segment // guarded by mu
}

// segment is one mapped segment. It is unmapped when the agent has closed it and
// no view uses it.
type segment struct {
	mem    []byte
	views  int  // guarded by segments.mu
	closed bool // guarded by segments.mu
}

// open maps the segments whose descriptors came with an answer.
func (s *segments) open(opened []Segment, fds []int) error {
	if len(opened) != len(fds) {
		return wire.Errorf(wire.CodeMalformed, "%d segments came with %d descriptors", len(opened), len(fds))
	}
	for i, o := range opened {
		if err := s.openOne(o, fds[i]); err != nil {
			return err
		}
	}
	return nil
}

func (s *segments) openOne(o Segment, fd int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seg := s.byID[o.ID]; seg != nil {
		seg.closed = false // already mapped through another connection
		return nil
	}
	size, err := fileSize(fd)
	if err != nil {
		return err
	}
	if o.Size == 0 || o.Size%HugePage != 0 || uint64(size) != o.Size {
		return wire.Errorf(wire.CodeMalformed, "a segment of %d bytes has a file of %d", o.Size, size)
	}
	mem, err := Map(fd, o.Size, false)
	if err != nil {
		return fmt.Errorf("map a segment of %d bytes: %w", o.Size, err)
	}
	populate(mem)
	s.byID[o.ID] = &segment{mem: mem}
	return nil
}

// view makes a view of the bytes at a location.
//
// Errors: ErrNotFound (the segment is not mapped), ErrInvalidArgument (the
// location is not within it).
func (s *segments) view(at Location) (View, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seg := s.byID[at.Segment]
	if seg == nil {
		return View{}, wire.Errorf(wire.CodeNotFound, "segment %x is not mapped", at.Segment)
	}
	size, end := uint64(len(seg.mem)), at.Offset+at.Length
	if at.Offset > size || end > size || end < at.Offset {
		return View{}, wire.Errorf(wire.CodeInvalidArgument, "%d bytes at %d are outside a segment of %d", at.Length, at.Offset, size)
	}
	seg.views++
	return View{Status: InMemory, Data: seg.mem[at.Offset:end:end], segments: s, segment: at.Segment}, nil
}

// done releases one view of the segment.
func (s *segments) done(id SegmentID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if seg := s.byID[id]; seg != nil {
		seg.views--
		s.dropLocked(id, seg)
	}
}

// close unmaps segments as soon as no view uses them.
func (s *segments) close(ids []SegmentID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		if seg := s.byID[id]; seg != nil {
			seg.closed = true
			s.dropLocked(id, seg)
		}
	}
}

// closeAll closes all segments, after the last connection to the agent has closed.
func (s *segments) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, seg := range s.byID {
		seg.closed = true
		s.dropLocked(id, seg)
	}
}

func (s *segments) dropLocked(id SegmentID, seg *segment) {
	if seg.closed && seg.views == 0 {
		Unmap(seg.mem) // fails for a wrong argument only
		delete(s.byID, id)
	}
}
