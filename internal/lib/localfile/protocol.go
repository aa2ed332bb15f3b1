// Package localfile is a program's side of getting an object as a file. It receives the descriptor
// from the agent's socket, and gives it a path. Python's _storage/local.py does the same.
package localfile

// Header is the header with which a HEAD request of an object asks for its descriptor.
const Header = "X-Framedb-Descriptor"

// HeaderOriginal is "true" in a response whose descriptor is the user's own file, which a link shows.
const HeaderOriginal = "X-Framedb-Original"

// The values of Header.
const (
	// Present asks for the file only if the object's bucket is on this node.
	Present = "present"
	// Fetch also lets the agent fetch the object into its cache.
	Fetch = "fetch"

	// Attached says in a response that its first byte carries the descriptor.
	Attached = "attached"
	// Pending says in a response that the agent is preparing the file. Ask again at once.
	Pending = "pending"
)
