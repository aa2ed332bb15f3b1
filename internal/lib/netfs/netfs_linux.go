package netfs

import "golang.org/x/sys/unix"

// remoteSystems are the file systems that other machines can write.
var remoteSystems = map[int64]bool{
	unix.NFS_SUPER_MAGIC: true, unix.SMB_SUPER_MAGIC: true, unix.SMB2_SUPER_MAGIC: true, unix.CIFS_SUPER_MAGIC: true,
	unix.CEPH_SUPER_MAGIC: true, unix.FUSE_SUPER_MAGIC: true, unix.V9FS_MAGIC: true, unix.AFS_SUPER_MAGIC: true,
	unix.CODA_SUPER_MAGIC: true, unix.OCFS2_SUPER_MAGIC: true,
	0x01161970: true, // GFS2
	0x0bd00bd0: true, // Lustre
	0x47504653: true, // GPFS
}

const beeGFS, weka, panFS = 0x19830326, 0x18031977, 0xaad7aaea

func kindOf(path string) Kind {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil {
		return Remote
	}
	return kindOfMagic(int64(uint32(s.Type)))
}

func kindOfMagic(magic int64) Kind {
	switch {
	case magic == beeGFS || magic == weka || magic == panFS:
		return Parallel
	case remoteSystems[magic]:
		return Remote
	}
	return Local
}
