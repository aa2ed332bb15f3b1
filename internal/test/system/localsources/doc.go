// Package localsources tests local sources, shared memory and stages against agent processes: on two
// nodes, with a full memory, and while agents, writers and masters fail. The package has only tests.
package localsources
