// Package soak tests FrameDB as a whole, with real agent, Redis and Sentinel processes.
// Producers, readers, consumers with leases, old clients, decrements and sweeps run
// concurrently while the agent, Redis and clients are killed. The stored data is then
// compared with a model of the acknowledged operations. The package has only tests; see
// DESIGN.md.
package soak
