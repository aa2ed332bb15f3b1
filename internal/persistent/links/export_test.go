package links

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// ScanOnThisThread scans a link without its guard, so that a test can give the thread another user.
func (s *Service) ScanOnThisThread(ctx context.Context, bucket wire.FrameDBID, folder string, progress Progress) (wire.LinkScan, error) {
	l := s.linksOf(bucket, folder)[0]
	w := hang.NewWatch(time.Hour, func() {})

	m, err := l.recall(ctx)
	if err != nil {
		return wire.LinkScan{}, err
	}
	t, err := l.openTree(ctx, w)
	if err != nil {
		return wire.LinkScan{}, err
	}
	defer t.close()

	result, err := l.scanTree(ctx, t, w, "", wire.ScanLinks{}, m, progress)
	return result.report, err
}

// ReadMounted reads files of the bucket's first link from this node's own mount, and asks no other node.
func (s *Service) ReadMounted(ctx context.Context, bucket wire.FrameDBID, files []objects.Info) map[objects.Key][]byte {
	return s.linksOf(bucket, "")[0].readMounted(ctx, files)
}

// TakeMountsForRemote makes each directory count as a network mount. Call it before the first scan.
func (s *Service) TakeMountsForRemote() { s.mounts.isRemote = func(string) bool { return true } }

// TakeOver is what the upkeep does for the bucket's first link, once its node is down.
func (s *Service) TakeOver(ctx context.Context, bucket wire.FrameDBID) error {
	return s.linksOf(bucket, "")[0].takeOver(ctx, nodeDown)
}
