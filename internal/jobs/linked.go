package jobs

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

const (
	// scanPatience is how long a pass waits for its scan, before it goes on with the files that are known so far.
	scanPatience = 200 * time.Millisecond
	// maxChanges is during how many calls in a row a linked file may change, before it fails.
	maxChanges = 3
	// maxRestless bounds the memory of those counts.
	maxRestless = 100_000
)

// linkedFiles is what a scanner knows of the links in its job's folder. It is guarded by coordinator.mu.
type linkedFiles struct {
	// scan has not been used by a pass yet. It may be nil.
	scan *linkScan
	// began is the beginning of the latest scan, by coordinator.clock.
	began uint64
	// isStale is true if the listing is known to be wrong.
	isStale bool
	// owesLastLook is true until a second scan has looked for what has changed during the work. A run that
	// does not follow makes no further ones, so that it ends while files keep arriving.
	owesLastLook bool
	// isKnown is true once a scan has ended.
	isKnown bool
	// leftOut has all that the latest scan has left out, and faults names what the job may miss of it.
	leftOut []wire.LeftOut
	faults  []string
	// excludeCommand adds a pattern to the last link with faults.
	excludeCommand string
	// changes counts the calls in a row during which a file has changed, within one run.
	changes map[objects.Key]int
	run     string
	// rewritten has the files that a call of this run has changed.
	rewritten map[objects.Key]bool
	// first has the files with which this run has begun, and drift says how the latest listing differs.
	first *roster
	drift drift
	// reused counts the files that this run has compared, and found to have the same bytes.
	reused int64
}

// linkScan is a scan of all links in a job's folder. Its results are set before done is closed.
type linkScan struct {
	began uint64
	done  chan struct{}
	// patience is how long the next pass waits for it. Only the scanner's goroutine uses it.
	patience time.Duration

	statuses []wire.LinkStatus
	took     time.Duration
}

// newComparison lets a later step go on while the files are unavailable, because it may not need them.
func (p *pass) newComparison(b bucket) *comparison {
	comparison := b.compareStrictly()
	if p.definition.isLaterStep() {
		comparison = b.compareIfPossible()
	}

	comparison.onReused = func(count int64) {
		p.c.mu.Lock()
		defer p.c.mu.Unlock()
		p.linked.reused += count
	}
	return comparison
}

// scanLinks begins a scan if one is due, and waits a moment for its end. If that does not come, the pass
// is provisional: it offers the files that are known, and another follows.
func (p *pass) scanLinks() error {
	scan, mayGoOn := p.dueScan()
	if scan == nil {
		return nil
	}

	var patience <-chan time.Time
	if mayGoOn {
		patience = time.After(scan.patience)
	}

	select {
	case <-scan.done:
		return p.useScan(scan)
	case <-patience:
		p.awaited = scan
		return nil
	case <-p.ctx.Done():
		return p.ctx.Err()
	}
}

// dueScan returns nil if the pass needs none. mayGoOn is false if a provisional pass would hardly find work.
func (p *pass) dueScan() (scan *linkScan, mayGoOn bool) {
	c, linked := p.c, &p.linked
	hasLinks := c.service.cfg.Links.Has(p.member.ID, p.sourceFolder)

	c.mu.Lock()
	defer c.mu.Unlock()

	p.watchedFolder = p.sourceFolder
	if linked.run != p.runID {
		linked.changes, linked.reused, linked.run = nil, 0, p.runID
		linked.rewritten, linked.first, linked.drift = nil, nil, drift{}
	}
	if !hasLinks {
		*linked = linkedFiles{}
		return nil, false
	}

	isForNewWorker := c.lastJoin > linked.began || !linked.isKnown
	isLastLook := linked.owesLastLook && len(p.carried) == 0
	if linked.scan == nil && (isForNewWorker || isLastLook || p.isFollowed || linked.isStale) {
		linked.scan = p.startScanLocked()
		linked.began, linked.isStale, linked.owesLastLook = p.began, false, isForNewWorker
	}
	return linked.scan, !linked.isKnown && p.trouble == ""
}

func (p *pass) startScanLocked() *linkScan {
	c, bucket, request := p.c, p.member.ID, p.definition.scanRequest(p.sourceFolder)
	scan := &linkScan{began: p.began, done: make(chan struct{}), patience: scanPatience}

	c.spawn(func() {
		defer close(scan.done)

		start := time.Now()
		scan.statuses, _ = c.service.cfg.Links.Scan(c.ctx, bucket, request, nil) // it fails only with the coordinator
		scan.took = time.Since(start)
	})
	return scan
}

// scanRequest has no selection if that takes all, so that the job can share a scan with others. The
// selection of a later step is about results, not about the files of the folder.
func (d *definition) scanRequest(folder string) wire.ScanLinks {
	request := scanOfFiles(folder, d.files())
	if folder == d.Folder && describeSelection(d.JobSelection) != "" {
		request.Selection = &wire.JobSelection{Files: d.Files, Kind: d.Kind, Include: d.Include, Exclude: d.Exclude}
	}
	return request
}

// useScan fails if a link is unavailable, because no pass can tell then what is missing. That and the
// files which a link cannot show are for the first step of a chain to report.
func (p *pass) useScan(scan *linkScan) error {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()

	linked := &p.linked
	linked.scan, linked.leftOut, linked.faults = nil, nil, nil
	p.seenSince, p.scanTook = scan.began, scan.took

	for _, link := range scan.statuses {
		if p.definition.isLaterStep() {
			break
		}
		if link.State == wire.LinkUnavailable {
			linked.isStale = true
			return wire.Errorf(wire.CodeUnavailable, "the link %q is unavailable: %s", link.Folder, link.Reason)
		}

		linked.leftOut = append(linked.leftOut, link.Scan.LeftOut...)
		if faults := faultsOf(link); faults != nil {
			linked.faults = append(linked.faults, faults...)
			linked.excludeCommand = findings.ExcludeCommand(&link, p.member.Bodies.Set)
			if dirbucket.IsURL(&link.Link) { // that command lends no credentials
				linked.excludeCommand = "the option exclude"
			}
		}
	}

	linked.isKnown = true
	return p.ctx.Err()
}

func faultsOf(link wire.LinkStatus) (faults []string) {
	for _, left := range link.Scan.LeftOut {
		if !left.Reason.IsFault() || left.Count == left.Unselected {
			continue
		}

		examples := strings.Join(left.Examples, ", ")
		if more := left.Count - left.Unselected - int64(len(left.Examples)); more > 0 {
			examples += fmt.Sprintf(" and %d more", more)
		}
		faults = append(faults, fmt.Sprintf("%s/%s leaves out %s (%s)", link.Bucket, link.Folder, examples, left.Reason.Describe()))
	}
	return faults
}

// errLeftOutLocked returns why a run that has processed all it could see is no success, or nil.
func (c *coordinator) errLeftOutLocked() *wire.Error {
	var faults []string
	var command string
	for _, sc := range c.scanners {
		if sc.linked.faults != nil {
			faults, command = append(faults, sc.linked.faults...), sc.linked.excludeCommand
		}
	}
	if faults == nil {
		return nil
	}

	progress := c.summaryLocked().JobProgress
	return wire.InField("folder", wire.Errorf(wire.CodeConflict,
		"the job may have missed files: %s. Fix that, or leave them out with %s, and run the job again. "+
			"Of the other files, %d are done and %d have failed",
		notes.Clip(strings.Join(faults, "; "), notes.MaxMessage), command, progress.Done, progress.Failed))
}

// noteChange counts a call during which a linked file has changed.
func (l *linkedFiles) noteChange(key objects.Key, isRewritten bool) {
	if isRewritten {
		if l.rewritten == nil {
			l.rewritten = map[objects.Key]bool{}
		}
		l.rewritten[key] = true
	}

	if l.changes == nil || len(l.changes) >= maxRestless {
		l.changes = map[objects.Key]int{}
	}

	l.changes[key]++
	l.isStale = true
}

// awaitsStampLocked reports whether a file has changed, and the scan that finds its new stamp is still running.
// Offered with the former stamp again, it would count as changed once more.
func (p *pass) awaitsStampLocked(key objects.Key) bool {
	return p.awaited != nil && p.linked.changes[key] > 0
}

// obstacleLocked returns why a linked file is not offered again, or "". A job that follows its folder
// gives it new chances when it changes once more.
func (p *pass) obstacleLocked(key objects.Key) string {
	if p.linked.rewritten[key] && !p.isFollowed {
		return "its file has changed during its call, so the call is not repeated: let the function write to another directory. " +
			"If another program has changed the file, run the job again"
	}
	if p.linked.changes[key] < maxChanges {
		return ""
	}

	if p.isFollowed {
		delete(p.linked.changes, key)
	}
	return fmt.Sprintf("its file has changed during %d calls in a row: let the function only read it, "+
		"and run the job again when nothing writes to it", maxChanges)
}

// mayHaveLinkedInputs is like mayHaveInputs, for the files that no scan has seen yet.
func (s *Service) mayHaveLinkedInputs(sel selection, program caller.ID) bool {
	ctx, cancel := context.WithTimeout(caller.With(s.ctx, program), memberTimeout)
	defer cancel()

	bucket := sel.bucket.id
	folder, err := sel.bucket.sourceFolder(ctx, sel.definition)
	if err != nil || !s.cfg.Links.Has(bucket, folder) {
		return err != nil
	}

	// The scan ends with the first input, and the coordinator begins its own.
	var looking sync.WaitGroup
	looking.Go(func() {
		for retry.Sleep(ctx, scanPatience) {
			if s.mayHaveInputs(selection{bucket: sel.bucket, definition: sel.definition, scope: sel.scope}) {
				cancel()
			}
		}
	})

	statuses, err := s.cfg.Links.Scan(ctx, bucket, sel.definition.scanRequest(folder), nil)
	cancel()
	looking.Wait()

	for _, link := range statuses {
		if !sel.definition.isLaterStep() && (link.State == wire.LinkUnavailable || len(faultsOf(link)) > 0) {
			return true // the run says so
		}
	}

	*sel.otherCase = 0 // the listing is counted again
	return err != nil || s.mayHaveInputs(sel)
}

// checkNoScan refuses to judge which inputs are gone while a listing is being changed.
func (s *Service) checkNoScan(ctx context.Context, job *storedJob) error {
	for _, member := range job.members {
		folder, err := s.bucket(member.ID).sourceFolder(ctx, &job.definition)
		if err != nil {
			return err
		}
		statuses, err := s.cfg.Links.Statuses(ctx, member.ID, folder)
		if err != nil {
			return err
		}

		for _, link := range statuses {
			if link.State == wire.LinkScanning {
				return wire.Errorf(wire.CodeConflict, "the link %q is being scanned, so nothing was changed: retry when framedb bucket list shows it as ready",
					string(member.ID)+"/"+link.Folder)
			}
		}
	}
	return nil
}
