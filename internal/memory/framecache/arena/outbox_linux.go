package arena

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// Outbox is the memory file in which another program passes values. The zero value has no
// file. It is not safe for concurrent use.
type Outbox struct {
	mem    []byte // the file, if it is mapped
	fd     int    // otherwise its descriptor, if opened
	opened bool
}

// Open replaces the file. It maps one that cannot shrink, which is faster to read. Reading the
// mapping of any other file could crash the agent. It refuses what is no memory file, because
// reading that could block. The caller still has to close fd.
func (o *Outbox) Open(fd int) error {
	o.Close()
	seals, err := unix.FcntlInt(uintptr(fd), unix.F_GET_SEALS, 0)
	if err != nil {
		return fmt.Errorf("not a memory file: %w", err)
	}
	var file unix.Stat_t
	var system unix.Statfs_t // a hole in a file of huge pages may be unreadable
	if seals&unix.F_SEAL_SHRINK != 0 && unix.Fstat(fd, &file) == nil && unix.Fstatfs(fd, &system) == nil && system.Type == unix.TMPFS_MAGIC {
		if o.mem, err = unix.Mmap(fd, 0, int(min(file.Size, sharedmem.MaxOffered)), unix.PROT_READ, unix.MAP_SHARED); err == nil {
			return nil
		}
	}
	o.fd, err = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	o.opened = err == nil
	return err
}

// Read copies len(dst) bytes from offset.
func (o *Outbox) Read(dst []byte, offset int64) (err error) {
	n := 0
	switch {
	case o.mem != nil:
		n = copy(dst, o.mem[min(offset, int64(len(o.mem))):])
	case o.opened:
		n, err = unix.Pread(o.fd, dst, offset)
	default:
		return errors.New("no memory file was passed")
	}
	if err == nil && n < len(dst) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Close releases the file.
func (o *Outbox) Close() {
	if o.mem != nil {
		unix.Munmap(o.mem)
	}
	if o.opened {
		unix.Close(o.fd)
	}
	*o = Outbox{}
}
