package cache

import (
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// memoryFile returns a file in memory with the bytes that write produces. Nobody can change it.
func memoryFile(write func(io.Writer) error) (*os.File, error) {
	fd, err := unix.MemfdCreate("framedb-object", unix.MFD_CLOEXEC|unix.MFD_ALLOW_SEALING)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "memory")
	defer file.Close()

	err = write(io.NewOffsetWriter(file, 0))
	if err == nil {
		_, err = unix.FcntlInt(file.Fd(), unix.F_ADD_SEALS, unix.F_SEAL_WRITE|unix.F_SEAL_GROW|unix.F_SEAL_SHRINK|unix.F_SEAL_SEAL)
	}
	if err != nil {
		return nil, err
	}

	// Before Linux 6.7, only a read-only descriptor of a sealed file can be mapped as shared.
	return os.Open("/proc/self/fd/" + strconv.Itoa(fd))
}
