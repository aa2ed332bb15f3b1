// Package netfs recognizes network file systems, which neither report changes nor suit a database.
package netfs

// IsRemote reports whether other machines may write to the file system of a path. Each FUSE mount
// counts as remote, and so does a path that cannot be examined.
func IsRemote(path string) bool { return isRemote(path) }
