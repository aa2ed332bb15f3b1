package backup

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/lag"
)

// SweepAfter is Sweep with other ages.
func (r *Repository) SweepAfter(ctx context.Context, id wire.FrameDBID, abandoned, grace time.Duration) (Swept, error) {
	return r.sweep(ctx, id, abandoned, grace)
}

// LimitLag sets how long a missing piece is waited for.
func (r *Repository) LimitLag(limit time.Duration) {
	if s3, isS3 := r.medium.(*bucket); isS3 {
		s3.lag = lag.NewWaiter(limit)
	}
}
