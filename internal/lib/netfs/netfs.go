// Package netfs recognizes network file systems, which neither report changes nor suit a database.
package netfs

// Kind is a class of file systems.
type Kind int

const (
	// Local file systems have no other writer than this machine.
	Local Kind = iota
	// Remote file systems are all others, except the Parallel ones.
	Remote
	// Parallel stands for BeeGFS, Weka and PanFS. They are remote too, but up to data format 11 they passed for local.
	Parallel
)

// KindOf classifies the file system of a path.
func KindOf(path string) Kind { return kindOf(path) }

// IsRemote reports whether other machines may write to the file system of a path. Each FUSE mount
// counts as remote, and so does a path that cannot be examined.
func IsRemote(path string) bool { return kindOf(path) != Local }
