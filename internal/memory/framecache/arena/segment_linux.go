package arena

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// seals keep readers from writing to the file, from mapping it writable and from resizing
// it. The agent maps the file before sealing it, so its own mapping stays writable.
const seals = unix.F_SEAL_FUTURE_WRITE | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_SEAL

// Make creates a segment of size bytes, a multiple of [sharedmem.HugePage]. It faults in
// all pages, because memory is charged to the cgroup that touches it first, and that must
// be the agent's.
func Make(size int64) (*Segment, error) {
	fd, err := unix.MemfdCreate("framedb", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, fmt.Errorf("make shared memory: %w", err)
	}
	s := &Segment{Segment: sharedmem.Segment{ID: newID(), Size: uint64(size)}, FD: fd}
	if err := s.fill(); err != nil {
		s.Close()
		return nil, fmt.Errorf("make %d bytes of shared memory: %w", size, err)
	}
	return s, nil
}

func (s *Segment) fill() error {
	if err := unix.Ftruncate(s.FD, int64(s.Size)); err != nil {
		return err
	}
	var err error
	if s.mem, err = sharedmem.Map(s.FD, s.Size, true); err != nil {
		return err
	}
	if _, err := unix.FcntlInt(uintptr(s.FD), unix.F_ADD_SEALS, seals); err != nil {
		return err
	}
	return touch(s.mem)
}

// touch faults in all pages, as huge pages if possible. It works in pieces, because the
// garbage collector has to wait for each call.
func touch(mem []byte) error {
	for piece := mem; len(piece) > 0; piece = piece[sharedmem.HugePage:] {
		huge := piece[:sharedmem.HugePage]
		huge[0] = 0
		if unix.Madvise(huge, unix.MADV_COLLAPSE) == nil {
			continue
		}
		if err := unix.Madvise(huge, unix.MADV_POPULATE_WRITE); err != nil && err != unix.EINVAL {
			return err // no memory, for instance
		}
	}
	return nil
}

// Close unmaps the segment and closes its descriptor. The kernel frees the memory when all
// readers have unmapped it too.
func (s *Segment) Close() error {
	if s.mem != nil {
		sharedmem.Unmap(s.mem) // fails for a wrong argument only
		s.mem = nil
	}
	return unix.Close(s.FD)
}
