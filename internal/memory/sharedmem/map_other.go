//go:build !linux

package sharedmem

import "github.com/framedb/framedb/client/wire"

// HugePage is the size of a huge page.
const HugePage = 2 << 20

// Supported reports whether this system has what shared memory needs.
const Supported = false

// Map is not supported here.
func Map(int, uint64, bool) ([]byte, error) {
	return nil, wire.Errorf(wire.CodeUnavailable, "shared memory needs Linux")
}

// Unmap does nothing.
func Unmap([]byte) error { return nil }

func populate([]byte) {}

func mapNewFile(size uint64) (int, []byte, error) {
	mem, err := Map(0, size, true)
	return 0, mem, err
}
