package sqlstore

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// An object with a body is stored like an object in parts, so both are listed, replaced and expired
// by the same code. Each of its rows in framedb_chunks describes an extent of the body: data holds
// the checksums of the extent's blocks, and sum is the result of extentSum.
const (
	// inBody is the value of meta.crc, which is 0 for an object in parts.
	inBody = 1

	extentSize = 64 << 20
	extentSums = extentSize / bodies.BlockSize * bodies.SumSize
)

func (m *meta) hasBody() bool { return m.chunks > 0 && m.crc == inBody }

// extentSum protects the checksums of extent n, and ties them to the object. A reader that has
// verified each block therefore need not compute the object's checksum. It differs from the
// checksum of a part, so an earlier version never takes the row for the object's bytes.
func (m *meta) extentSum(n int, sums []byte) []byte {
	numbers := binary.BigEndian.AppendUint64(nil, uint64(m.size))
	numbers = binary.BigEndian.AppendUint32(numbers, uint32(n))

	sum := objects.SumOf(slices.Concat(m.version[:], m.sum[:], numbers, sums))
	return sum[:]
}

// awaitStore repeats f while it fails with an error for which the store of the bodies asks to
// wait, and for as long as a call waits for the database.
func (b *Backend) awaitStore(ctx context.Context, f func() error) error {
	waits := b.keepWaiting(ctx)
	pause := retry.NewBackoff(firstPause, maxPause)

	for {
		err := f()
		if err != nil && err == ctx.Err() { // a store gives that no code
			return contextError(ctx, nil)
		}
		if !isTransient(err) || !waits() {
			return err
		}
		if !pause.Sleep(ctx) {
			return contextError(ctx, err)
		}
	}
}

func isTransient(err error) bool {
	return errors.Is(err, wire.ErrUnavailable) && wire.AsError(err).RetryAfter > 0
}
