//go:build !linux

package arena

import "github.com/framedb/framedb/client/wire"

// Make is not supported here.
func Make(int64) (*Segment, error) {
	return nil, wire.Errorf(wire.CodeUnavailable, "shared memory needs Linux")
}

// Close does nothing.
func (s *Segment) Close() error { return nil }

// Outbox is not supported here.
type Outbox struct{}

// Open fails.
func (o *Outbox) Open(int) error { return o.Read(nil, 0) }

// Read fails.
func (o *Outbox) Read([]byte, int64) error {
	return wire.Errorf(wire.CodeUnavailable, "shared memory needs Linux")
}

// Close does nothing.
func (o *Outbox) Close() {}
