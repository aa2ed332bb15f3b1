//go:build !linux

package arena

import "github.com/framedb/framedb/client/wire"

// Make is not supported here.
func Make(int64) (*Segment, error) {
	return nil, wire.Errorf(wire.CodeUnavailable, "shared memory needs Linux")
}

// Close does nothing.
func (s *Segment) Close() error { return nil }

// ReadFile is not supported here.
func ReadFile(int, []byte, int64) error {
	return wire.Errorf(wire.CodeUnavailable, "shared memory needs Linux")
}
