package cache

// Recipient is the user of a program that asks for a file. A nil *Recipient is the agent's own user or root,
// who may do all that the agent may.
type Recipient struct {
	User uint32
	// Groups has all of the program's groups. It is nil if they are unknown.
	Groups []uint32
}
