// Package runs tests the runs that need agent processes, because an agent is killed or the
// command is used. The client and internal/runs test the others.
package runs
