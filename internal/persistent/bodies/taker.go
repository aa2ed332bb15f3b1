package bodies

import (
	"context"

	"github.com/framedb/framedb/client/objects"
)

// Found is a body that a get has looked up, and not opened yet.
type Found struct {
	Name Name
	Info objects.Info
	// Sums reads the checksums of all blocks from the database.
	Sums func() ([]byte, error)
}

// Taker reports whether it has opened a body itself. The get then opens nothing unless it is read.
type Taker func(Found) (isTaken bool)

type takerKey struct{}

// WithTaker returns a context in which a get of a whole object offers its body to take. Like the other options
// of one read, it travels in the context because it passes through the public objects.Backend.
func WithTaker(ctx context.Context, take Taker) context.Context {
	return context.WithValue(ctx, takerKey{}, take)
}

// TakerOf returns the argument of WithTaker, or nil.
func TakerOf(ctx context.Context) Taker {
	take, _ := ctx.Value(takerKey{}).(Taker)
	return take
}
