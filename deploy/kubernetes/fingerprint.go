package kubernetes

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/framedb/framedb/internal/retry"
)

// fingerprint stands for what is applied.
func fingerprint(o *Objects) (string, error) {
	sum := sha256.New()
	for _, object := range o.All() {
		b, err := written(object)
		if err != nil {
			return "", err
		}
		sum.Write(b)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// pollEvery is between looks at something that is about to be gone.
const pollEvery = 200 * time.Millisecond

// until polls until done says so, or ctx ends.
func (d *Driver) until(ctx context.Context, done func(context.Context) (bool, error)) error {
	for {
		ok, err := done(ctx)
		if ok || err != nil {
			return err
		}
		if !retry.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}
