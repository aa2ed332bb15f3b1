package links

import (
	"os"

	"golang.org/x/sys/unix"
)

// flagCasefold is FS_CASEFOLD_FL, which makes a directory ignore case and the forms of Unicode.
const flagCasefold = 0x40000000

// comparesBytes reports whether a directory is known to find a name only by its bytes, apart from ASCII's case.
func comparesBytes(dir *os.File) bool {
	var mount unix.Statfs_t
	if unix.Fstatfs(int(dir.Fd()), &mount) != nil {
		return false
	}

	switch uint32(mount.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC:
		flags, err := unix.IoctlGetUint32(int(dir.Fd()), unix.FS_IOC_GETFLAGS)
		return err == nil && flags&flagCasefold == 0
	}
	return false
}
