package kubernetes

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// fingerprint returns a hash of the objects.
func fingerprint(o *Objects) (string, error) {
	sum := sha256.New()
	for _, object := range o.All() {
		b, err := encodeForApply(object)
		if err != nil {
			return "", err
		}
		sum.Write(b)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// pollInterval is the interval between checks for a pending deletion.
const pollInterval = 200 * time.Millisecond

// pollUntil polls until done returns true or an error, or ctx ends.
func (d *Driver) pollUntil(ctx context.Context, done func(context.Context) (bool, error)) error {
	for {
		ok, err := done(ctx)
		if ok || err != nil {
			return err
		}
		if !retry.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}
