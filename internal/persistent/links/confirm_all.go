package links

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
)

// ConfirmAll returns those of the linked files that still have the given stamp. Confirm tells the caller
// why another one is missing.
func (s *Service) ConfirmAll(ctx context.Context, bucket wire.FrameDBID, wanted []objects.Info) map[objects.Key]bool {
	isConfirmed := make(map[objects.Key]bool, len(wanted))

	for _, l := range s.linksOf(bucket, "") {
		files := slices.DeleteFunc(slices.Clone(wanted), func(info objects.Info) bool { return !overlaps(&l.Link, string(info.Key)) })
		if len(files) == 0 {
			continue
		}

		confirm := l.confirmEach
		if !l.isDistant() {
			confirm = l.confirmHere
		}
		for i, hasStamp := range confirm(ctx, files) {
			isConfirmed[files[i].Key] = hasStamp
		}
	}
	return isConfirmed
}

// confirmHere opens the origin only once. It returns nil if that is unavailable.
func (l *link) confirmHere(ctx context.Context, files []objects.Info) []bool {
	hasStamp, _ := enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) ([]bool, error) {
		hasStamp := make([]bool, len(files))
		for i, info := range files {
			_, err := l.statVersion(ctx, t, info.Key, info.Sum)
			hasStamp[i] = err == nil
		}
		return hasStamp, nil
	})
	return hasStamp
}

// confirmEach gives up when the origin is unavailable, so that the files wait for it only once.
func (l *link) confirmEach(ctx context.Context, files []objects.Info) []bool {
	hasStamp := make([]bool, len(files))

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, wanted := range files {
		group.Go(func() error {
			info, err := l.stat(ctx, wanted.Key)
			hasStamp[i] = err == nil && info.Sum == wanted.Sum
			if wire.CodeOf(err) == wire.CodeUnavailable {
				return err
			}
			return nil
		})
	}

	group.Wait()
	return hasStamp
}
