package links

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxParts bounds memory.Parts.
const maxParts = 32

// withLeftOut counts a name in a report.
func withLeftOut(report []wire.LeftOut, name string, why wire.LeftOutReason, isSelected bool) []wire.LeftOut {
	i := slices.IndexFunc(report, func(l wire.LeftOut) bool { return l.Reason == why })
	if i < 0 {
		i = len(report)
		report = append(report, wire.LeftOut{Reason: why, Examples: []string{}})
	}

	left := &report[i]
	left.Count++
	if !isSelected {
		left.Unselected++
	} else if len(left.Examples) < maxExamples {
		left.Examples = append(left.Examples, exampleOf(name))
	}
	return report
}

// maySelect reports whether the job that has asked for a scan may miss a file, because of a name that is left out.
// That of a directory ends with a slash.
func maySelect(req wire.ScanLinks, key string, why wire.LeftOutReason) bool {
	name, isInFolder := strings.CutPrefix(key, req.Folder)
	if req.Selection == nil || !why.IsFault() || !isInFolder || name == "" {
		return true
	}

	name, isDirectory := strings.CutSuffix(name, "/")
	mayBeDirectory := isDirectory || why == wire.LeftOutUnreadable

	return (!isDirectory && objectdir.Selects(*req.Selection, name)) ||
		(mayBeDirectory && objectdir.MaySelectBelow(*req.Selection, name))
}

// withPart returns a copy of memory.Parts, with the counts of a directory's scan.
func withPart(parts map[string][]wire.LeftOut, dir string, report []wire.LeftOut) map[string][]wire.LeftOut {
	next := map[string][]wire.LeftOut{}
	maps.Copy(next, parts)
	delete(next, dir)

	if len(report) > 0 && len(next) >= maxParts {
		delete(next, slices.Min(slices.Collect(maps.Keys(next))))
	}
	for _, left := range report {
		next[dir] = append(next[dir], wire.LeftOut{Reason: left.Reason, Count: left.Count})
	}
	return next
}

// LeftOut returns what the last scans of a folder have left out. A reason may occur once for each link, and
// may lack its examples. The pattern of a scan may follow a link's own folder.
//
// Errors: those of bodies.Catalogs.
func (s *Service) LeftOut(ctx context.Context, bucket wire.FrameDBID, folder string) (all []wire.LeftOut, err error) {
	inFolder := s.linksOf(bucket, folder)
	if len(inFolder) == 0 {
		return nil, nil
	}

	err = s.withTables(ctx, bucket, func(tables bodies.LinkTables) error {
		states, err := tables.States(ctx)

		for _, l := range inFolder {
			m := l.memoryIn(states)
			if dir, isInside := strings.CutPrefix(folder, l.Folder); isInside && dir != "" {
				all = append(all, m.Parts[dir]...)
			} else if m.Last != nil {
				all = append(all, m.Last.LeftOut...)
			}
		}
		return err
	})
	return all, err
}
