package links

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// saveTimeout limits how long a scan that has been canceled tries to say so.
const saveTimeout = 5 * time.Second

// Progress gets the files and bytes that a scan has seen so far. It must not block.
type Progress func(files, bytes int64)

// Scan brings the listings of a bucket's links up to date, as far as they lie in a folder. It runs each
// scan on the link's own node. A link that cannot be scanned does not fail the others: its status says why.
// progress may be nil.
//
// Errors: ctx's.
func (s *Service) Scan(ctx context.Context, bucket wire.FrameDBID, req wire.ScanLinks, progress Progress) (statuses []wire.LinkStatus, err error) {
	var filesBefore, bytesBefore int64

	for _, l := range s.linksOf(bucket, req.Folder) {
		scan := l.scanHere
		if l.scanner != s.cfg.Node {
			scan = l.scanThere
		}

		files, bytes := filesBefore, bytesBefore
		status, err := scan(ctx, req, func(moreFiles, moreBytes int64) {
			if progress != nil {
				progress(files+moreFiles, bytes+moreBytes)
			}
		})
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}

		if err != nil {
			status = wire.LinkStatus{Bucket: bucket, Link: l.Link, State: wire.LinkUnavailable, Reason: wire.AsError(err).Message}
		} else {
			filesBefore, bytesBefore = files+status.Scan.Files, bytes+status.Scan.Bytes
		}
		statuses = append(statuses, status)
	}
	return statuses, nil
}

// turns lets one scan of each link run at a time.
type turns struct {
	mu     sync.Mutex
	byLink map[linkKey]*turn // guarded by mu
}

// turn is the right to scan a link, and to write its memory.
type turn struct {
	held  chan struct{}
	users int // guarded by turns.mu
	// The latest whole scan, for those who have waited since before it began. They are guarded by held.
	began   time.Time
	request wire.ScanLinks
	status  wire.LinkStatus
}

// take waits for a link's turn.
func (t *turns) take(ctx context.Context, key linkKey) (taken *turn, release func(), err error) {
	t.mu.Lock()
	if t.byLink == nil {
		t.byLink = map[linkKey]*turn{}
	}
	if t.byLink[key] == nil {
		t.byLink[key] = &turn{held: make(chan struct{}, 1)}
	}
	taken = t.byLink[key]
	taken.users++
	t.mu.Unlock()

	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()

		taken.users--
		if taken.users == 0 {
			delete(t.byLink, key)
		}
	}

	select {
	case taken.held <- struct{}{}:
	case <-ctx.Done():
		leave()
		return nil, nil, ctx.Err()
	}
	return taken, func() {
		<-taken.held
		leave()
	}, nil
}

// scanHere scans a link on its scanner.
func (l *link) scanHere(ctx context.Context, req wire.ScanLinks, progress Progress) (wire.LinkStatus, error) {
	if err := l.filesOf(req).Check(); err != nil {
		return wire.LinkStatus{}, wire.InField("files", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}

	asked := time.Now()
	turn, release, err := l.service.turns.take(ctx, l.key())
	if err != nil {
		return wire.LinkStatus{}, err
	}
	defer release()

	dir, isInside := strings.CutPrefix(req.Folder, l.Folder)
	if !isInside {
		dir = ""
	}
	isSameAnswer := reflect.DeepEqual(turn.request.Selection, req.Selection) && (req.Selection == nil || turn.request.Folder == req.Folder)
	if dir == "" && turn.began.After(asked) && turn.status.ModifyIndex == l.ModifyIndex && isSameAnswer {
		return turn.status, nil
	}

	began := time.Now()
	status, err := l.scanInTurn(ctx, dir, req, progress)
	if err == nil && dir == "" && !req.IfNew {
		turn.began, turn.request, turn.status = began, req, status
	}
	return status, err
}

// scanInTurn scans a directory, which is empty or ends with a slash, and keeps the link's memory.
func (l *link) scanInTurn(ctx context.Context, dir string, req wire.ScanLinks, progress Progress) (wire.LinkStatus, error) {
	if err := l.checkLoan(ctx); err != nil {
		return wire.LinkStatus{}, err
	}

	before, err := l.recall(ctx)
	if err != nil {
		return wire.LinkStatus{}, err
	}
	if req.IfNew && l.isScanned(before) && l.status(before).State == wire.LinkReady {
		return l.status(before), nil
	}
	if req.Force {
		before.Witnesses, before.Grant, dir = nil, nil, ""
		l.service.admissions.noteChecked(l.Origin, nil)
	}

	// A part of a new link is scanned after the whole, so that its report is about that part.
	if dir != "" && !l.isScanned(before) {
		if _, err := l.scanInTurn(ctx, "", wire.ScanLinks{}, progress); err != nil {
			return wire.LinkStatus{}, err
		}
		if before, err = l.recall(ctx); err != nil {
			return wire.LinkStatus{}, err
		}
	}

	result, err := enterUnchecked(ctx, l, func(ctx context.Context, t tree, w *hang.Watch) (scanResult, error) {
		return l.scanTree(ctx, t, w, dir, req, before, progress)
	})
	if err != nil {
		l.noteFailedScan(ctx, err)
		return wire.LinkStatus{}, err
	}

	l.service.setProblem(l, "")
	status := l.status(result.memory)
	status.Scan = &result.report
	return status, nil
}

type scanResult struct {
	report wire.LinkScan
	memory memory
}

func (l *link) scanTree(ctx context.Context, t tree, w *hang.Watch, dir string, req wire.ScanLinks, m memory, progress Progress) (result scanResult, err error) {
	if err := l.checkRoot(ctx, t, m); err != nil {
		return result, err
	}
	if m.Grant, err = grantOf(t); err != nil {
		return result, err
	}
	m.Root, m.Problem, m.IsScanning = t.identity(), "", true
	l.service.mounts.note(l.key(), t)

	err = w.Aside(func() error {
		return l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error {
			if err := tables.Prepare(ctx); err != nil {
				return err
			}
			if err := l.remember(ctx, m); err != nil {
				return err
			}

			start, _ := l.filesOf(req).Prefix()
			scan := &merge{link: l, tree: t, watch: w, tables: tables, ctx: ctx, prefix: l.Folder + dir + start, request: req}
			scan.progress = func(files, bytes int64, witnesses []string) error {
				progress(files, bytes)
				return l.beforeWrite(ctx, &m, witnesses)
			}

			w.Progress()
			err := scan.run(dir)
			if err == nil {
				err = l.checkRootAfter(ctx, w, scan.report, m)
			}

			result = scanResult{report: scan.report, memory: l.memoryAfter(m, scan, dir+string(scan.files()))}
			result.report.LeftOut = scan.leftOutAsAsked
			if err != nil {
				return err
			}
			return w.Aside(func() error { return l.remember(ctx, result.memory) })
		})
	})
	return result, err
}

// checkRootAfter tells unreadable names from a mount that has failed during the scan. A job fails for
// the former, and waits for the latter.
func (l *link) checkRootAfter(ctx context.Context, w *hang.Watch, report wire.LinkScan, m memory) error {
	if !slices.ContainsFunc(report.LeftOut, func(left wire.LeftOut) bool { return left.Reason == wire.LeftOutUnreadable }) {
		return nil
	}

	t, err := l.openTree(ctx, w)
	if err != nil {
		return err
	}
	defer t.close()

	return l.checkRoot(ctx, t, m)
}

// beforeWrite makes sure that no row is stored without a witness, even if the first scan never ends.
func (l *link) beforeWrite(ctx context.Context, m *memory, witnesses []string) error {
	if !l.isCurrent() {
		return unavailable("the link %q has been changed or removed during its scan: scan it again", l)
	}
	if len(m.Witnesses) > 0 || len(witnesses) == 0 {
		return ctx.Err()
	}

	m.Witnesses = slices.Clone(witnesses)
	return l.remember(ctx, *m)
}

// memoryAfter gets the directory or the pattern that was scanned, or "" for the whole link.
func (l *link) memoryAfter(m memory, scan *merge, part string) memory {
	m.IsScanning = false
	if part == "" {
		m.IsOnDemand = false
		m.Scanned, m.Last, m.Witnesses = l.ModifyIndex, &scan.report, scan.witnesses
		return m
	}

	last := *cmp.Or(m.Last, &wire.LinkScan{Files: scan.formerFiles, Bytes: scan.formerBytes})
	if !l.isScanned(m) {
		last.Ended, m.Witnesses = scan.report.Ended, joinWitnesses(scan.witnesses, m.Witnesses)
	}
	last.Files += scan.report.Files - scan.formerFiles
	last.Bytes += scan.report.Bytes - scan.formerBytes
	m.Last, m.Parts = &last, withPart(m.Parts, part, scan.report.LeftOut)
	return m
}

// noteFailedScan records what it can. Otherwise the upkeep finds a scan that has not ended, and repeats it.
func (l *link) noteFailedScan(ctx context.Context, cause error) {
	problem := ""
	if ctx.Err() == nil && l.isCurrent() {
		problem = wire.AsError(cause).Message
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), saveTimeout)
	defer cancel()
	l.noteProblem(ctx, problem)
}

// noteProblem stores why a link is unavailable, or "" if it is not. The caller has the link's turn.
func (l *link) noteProblem(ctx context.Context, problem string) error {
	l.service.setProblem(l, problem)

	m, err := l.recall(ctx)
	if err != nil || (m.Problem == problem && !m.IsScanning) {
		return err
	}
	m.Problem, m.IsScanning = problem, false

	err = l.service.withTables(ctx, l.bucket, func(tables bodies.LinkTables) error { return tables.Prepare(ctx) })
	if err != nil {
		return err
	}
	return l.remember(ctx, m)
}
