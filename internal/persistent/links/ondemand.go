package links

import (
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
)

// A job on a file or a pattern scans only its own files. If its link is new, nothing else is scanned until somebody
// asks for that: the file may lie in a home directory.

// ScanOnDemand keeps the link that a bucket is about to get from being scanned in the background.
func (s *Service) ScanOnDemand(bucket wire.FrameDBID, isOnDemand bool) {
	s.onDemand.Store(bucket, isOnDemand)
}

func (l *link) beginsOnDemand() bool {
	isOnDemand, _ := l.service.onDemand.Load(l.bucket)
	return isOnDemand == true
}

// filesOf returns the pattern to which a scan is limited, which may be empty.
func (l *link) filesOf(req wire.ScanLinks) glob.Pattern {
	if req.Selection == nil || req.Folder != l.Folder || req.Force {
		return ""
	}
	return glob.Pattern(req.Selection.Files)
}

// checkOnDemand notes whether the origin is available. The caller has the link's turn.
func (l *link) checkOnDemand(ctx context.Context, m memory) {
	problem := ""
	if err := l.renewGrant(ctx, m); err != nil {
		problem = wire.AsError(err).Message
	}
	if ctx.Err() == nil {
		l.noteProblem(ctx, problem)
	}
}

// joinWitnesses prefers the files that have just been seen.
func joinWitnesses(seen, former []string) []string {
	all := slices.Clone(seen)
	for _, name := range former {
		if len(all) < maxWitnesses && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}

// concerns reports whether a name that is left out may stand for one of the files. That of a directory may end with a slash.
func concerns(files glob.Pattern, name string, why wire.LeftOutReason) bool {
	name, isDirectory := strings.CutSuffix(name, "/")
	mayBeDirectory := isDirectory || why == wire.LeftOutUnreadable || why == wire.LeftOutSymlink

	return (!isDirectory && files.Match(name)) || (mayBeDirectory && files.MayMatchBelow(name))
}
