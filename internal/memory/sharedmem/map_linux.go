package sharedmem

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// HugePage is the size of a huge page. The size and address of a segment are multiples of
// it, so that the kernel can use huge pages.
const HugePage = 2 << 20

// Supported reports whether this system has what shared memory needs.
const Supported = true

// Map maps a segment's file, writable or read-only. Call Unmap to remove the mapping.
func Map(fd int, size uint64, writable bool) ([]byte, error) {
	// mmap aligns only to 4 KiB, so reserve extra space and trim it.
	reserved, err := unix.MmapPtr(-1, 0, nil, uintptr(size)+HugePage, unix.PROT_NONE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_NORESERVE)
	if err != nil {
		return nil, err
	}
	before := -uintptr(reserved) & (HugePage - 1)
	at := unsafe.Add(reserved, before)
	protection := unix.PROT_READ
	if writable {
		protection |= unix.PROT_WRITE
	}
	if _, err := unix.MmapPtr(fd, 0, at, uintptr(size), protection, unix.MAP_SHARED|unix.MAP_FIXED); err != nil {
		unix.MunmapPtr(reserved, uintptr(size)+HugePage)
		return nil, err
	}
	if before > 0 {
		unix.MunmapPtr(reserved, before)
	}
	unix.MunmapPtr(unsafe.Add(at, size), HugePage-before)
	return unsafe.Slice((*byte)(at), size), nil
}

// Unmap removes a mapping that Map created. Accessing it afterwards crashes the program.
func Unmap(mem []byte) error {
	return unix.MunmapPtr(unsafe.Pointer(unsafe.SliceData(mem)), uintptr(len(mem)))
}

// populate maps all pages of a segment in advance, which is much cheaper than a fault for
// each. Before Linux 5.14 it has no effect.
func populate(mem []byte) {
	for piece := mem; len(piece) >= HugePage; piece = piece[HugePage:] {
		// Populate one huge page at a time, because the garbage collector cannot stop a thread
		// during a system call that holds the address space lock.
		if unix.Madvise(piece[:HugePage], unix.MADV_POPULATE_READ) != nil {
			return
		}
	}
}

// mapNewFile creates a memory file that cannot shrink, and maps it writable.
func mapNewFile(size uint64) (fd int, mem []byte, err error) {
	if fd, err = unix.MemfdCreate("framedb-outbox", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING); err != nil {
		return 0, nil, err
	}
	if err = unix.Ftruncate(fd, int64(size)); err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_ADD_SEALS, unix.F_SEAL_SHRINK)
	}
	if err == nil {
		mem, err = Map(fd, size, true)
	}
	if err != nil {
		unix.Close(fd)
	}
	return fd, mem, err
}
