// Package nodes tests agents as members of a deployment: their start and stop, their status,
// a full disk, faults of the network, and the recovery of Raft.
package nodes
