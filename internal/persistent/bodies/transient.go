package bodies

import (
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Transient returns an ErrUnavailable for which the caller may wait.
func Transient(format string, args ...any) error {
	err := wire.Errorf(wire.CodeUnavailable, format, args...)
	err.RetryAfter = time.Second
	return err
}
