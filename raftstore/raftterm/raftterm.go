// Package raftterm reads from a Raft term whether the log may have lost entries.
package raftterm

// Step is the distance between the first terms of a cluster and of the one that `raft recover --lost` makes of it.
const Step = 1_000_000

// Recoveries counts the recoveries before a term. Each may have lost the end of the log.
func Recoveries(term uint64) uint64 { return term / Step }
