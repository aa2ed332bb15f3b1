package cli

import (
	"context"
	"io"

	"github.com/framedb/framedb/internal/disk/destination"
)

// findDestination follows the links of a FILE that the command writes. If it leads to stdout, the
// command's own output is dropped, because that would mix with the data.
func (s *session) findDestination(file string) (destination.Destination, error) {
	to, err := destination.Find(file)
	if err == nil && to.Shares(s.out) {
		s.out = io.Discard
	}
	return to, err
}

// copyToFile writes all of r to a FILE. After an error, a regular file is as it was.
func (s *session) copyToFile(ctx context.Context, file string, r io.Reader) error {
	to, err := s.findDestination(file)
	if err != nil {
		return err
	}
	return to.Copy(ctx, r, 0o644)
}
