package links

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// ScanOnThisThread scans a link without its guard, so that a test can give the thread another user.
func (s *Service) ScanOnThisThread(ctx context.Context, bucket wire.FrameDBID, folder string, progress Progress) (wire.LinkScan, error) {
	l := s.linksOf(bucket, folder)[0]
	w := &watch{timer: time.AfterFunc(time.Hour, func() {}), limit: time.Hour}
	defer w.timer.Stop()

	m, err := l.recall(ctx)
	if err != nil {
		return wire.LinkScan{}, err
	}
	t, err := l.openTree(w)
	if err != nil {
		return wire.LinkScan{}, err
	}
	defer t.close()

	result, err := l.scanTree(ctx, t, w, "", m, progress)
	return result.report, err
}
