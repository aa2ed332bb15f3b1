// Package clocktest gives an agent and its Redis servers a wall clock of their own, which a test can
// set. The machine's clock stays as it is, and so does the monotonic one. It needs Linux on amd64,
// and a C compiler.
//
// The kernel has no namespace for the wall clock. So these processes add an offset to each reading,
// which they take from a file that they have mapped into memory.
package clocktest
