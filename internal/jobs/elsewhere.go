package jobs

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

const (
	// Two directories count as the same if most of the first sampledFiles are. Larger files than maxSampledBytes
	// are compared only by their sizes.
	sampledFiles, maxSampledBytes = 16, 1 << 20
	// parallelDirectories is how many other directories are examined at once.
	parallelDirectories = 8
)

// directoryLink returns nil unless the bucket is that of a directory.
func (s *Service) directoryLink(id wire.FrameDBID) *wire.Link {
	if p, found := s.cfg.View().Persistent(id); found {
		return dirbucket.LinkOf(p)
	}
	return nil
}

// isNamedBy reports whether a folder is how a program names a later step on a directory if it gives the
// directory's bucket. It then knows only the step before, and not the folder of that step's inputs.
func (s *Service) isNamedBy(id ID, stored *definition, folder string) bool {
	earlier, _, isLaterStep := jobwire.SplitResult(stored.Folder)
	isAllOfEarlier := isLaterStep && strings.TrimSuffix(folder, "/")+"/" == jobwire.ResultsFolder(earlier)

	return isAllOfEarlier && jobwire.FirstKey(stored.Folder) == dirbucket.Folder && s.directoryLink(id.Bucket) != nil
}

// adoptFolder gives a worker's definition the stored folder, if its own names that.
func (s *Service) adoptFolder(id ID, wanted *definition) {
	if !wanted.isLaterStep() || jobwire.FirstKey(wanted.Folder) != "" || s.directoryLink(id.Bucket) == nil {
		return
	}

	stored, err := s.bucket(id.Bucket).definition(s.ctx, id.Name)
	if err == nil && s.isNamedBy(id, &stored.definition, wanted.Folder) {
		wanted.Folder = stored.Folder
	}
}

// FindResultsElsewhere returns a warning for the first run of a job on a directory, if another directory has
// a job of that name and the same files. The two never share answers, because one name may mean two models.
func (s *Service) FindResultsElsewhere(ctx context.Context, id ID, scope Scope) string {
	own := s.directoryLink(id.Bucket)
	if own == nil || dirbucket.IsURL(own) || scope.Narrow { // a narrow token sees no origins
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	if _, err := s.bucket(id.Bucket).definition(ctx, id.Name); !isUnknownJob(err) {
		return ""
	}

	others := slices.DeleteFunc(slices.Clone(s.cfg.View().PersistentInstances()), func(p *wire.PersistentInstance) bool {
		link := dirbucket.LinkOf(p)
		return p.ID == id.Bucket || link == nil || dirbucket.IsURL(link) || p.Status.Phase == wire.PhaseRemoving
	})
	warnings := make([]string, len(others))

	var group errgroup.Group
	group.SetLimit(parallelDirectories)
	for i, other := range others {
		group.Go(func() error {
			if s.bucket(other.ID).hasAnswersFor(ctx, id) {
				warnings[i] = describeResultsElsewhere(id.Name, own, other)
			}
			return nil
		})
	}

	group.Wait()
	return cmp.Or(warnings...)
}

func describeResultsElsewhere(name wire.JobName, own *wire.Link, other *wire.PersistentInstance) string {
	const format = "these files have results under %s, and this run computes them again. To keep those results, stop the run and %s"

	link := dirbucket.LinkOf(other)
	from, to := shell.Quote(link.Origin), shell.Quote(own.Origin)
	if link.Node != own.Node {
		remedy := fmt.Sprintf("give the job %s/%s in place of the directory", other.ID, link.Folder)
		return fmt.Sprintf(format, from+" on node "+string(link.Node), remedy)
	}

	return fmt.Sprintf(format, from, fmt.Sprintf("move them here: framedb job remove %s %s && framedb job move %s %s", to, name, from, to))
}

// hasAnswersFor reports whether this directory's job of the same name has worked on the files of another's.
func (b bucket) hasAnswersFor(ctx context.Context, other ID) bool {
	stored, err := b.definition(ctx, other.Name)
	if err != nil || stored.Folder != dirbucket.Folder {
		return false
	}
	if hasAnswers, _ := b.mayHaveAnswers(ctx, other.Name, append(stored.Former, stored.Version), pageSize); !hasAnswers {
		return false
	}

	var seen, same int
	sel := selection{bucket: b, definition: &stored.definition}
	err = sel.pairs(ctx, func(p pair) error {
		if b.service.bucket(other.Bucket).hasFile(ctx, p.input, p.result) {
			same++
		}

		seen++
		if seen == sampledFiles {
			return errEnough
		}
		return nil
	})
	return (err == nil || err == errEnough) && 2*same > seen
}

// hasFile reports whether a directory has the file that another one had at its last scan. result may be nil.
func (b bucket) hasFile(ctx context.Context, file, result *bodies.Entry) bool {
	own, err := b.store().Stat(ctx, file.Key)
	if err != nil || own.Size != file.Size {
		return false
	}
	if result == nil || file.Size > maxSampledBytes {
		return true
	}

	record, hasRecord := inputBasis().record(result)
	content, _, err := b.service.cfg.Links.Checksum(ctx, b.id, file.Key, own.Sum, 0)
	return !hasRecord || (err == nil && content == record.content)
}
