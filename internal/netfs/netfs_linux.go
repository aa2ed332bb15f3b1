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

func isRemote(path string) bool {
	var s unix.Statfs_t
	return unix.Statfs(path, &s) != nil || remoteSystems[int64(uint32(s.Type))]
}
