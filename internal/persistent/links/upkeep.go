package links

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

const (
	// lookInterval is how long the state of a link may lag behind its origin.
	lookInterval = 5 * time.Second
	// lookTimeout limits one query of a bucket.
	lookTimeout = 5 * time.Second
)

// upkeep is the state of Service.Run.
type upkeep struct {
	*Service
	work    sync.WaitGroup
	standby standby

	mu   sync.Mutex
	busy map[linkKey]bool // the links that are being looked after; guarded by mu
	// tidyAt has the modify index at which each bucket had no rows of removed links. It is guarded by mu.
	tidyAt map[wire.FrameDBID]uint64
}

// Run does what no request waits for, until ctx ends: it gives each link of this node its first scan, notes
// when an origin goes or returns, takes over shared links, and deletes the rows of removed links. It never
// rescans a link that is ready.
func (s *Service) Run(ctx context.Context) {
	u := &upkeep{Service: s, busy: map[linkKey]bool{}, tidyAt: map[wire.FrameDBID]uint64{}}
	defer u.work.Wait()

	for {
		select {
		case <-time.After(retry.NextTick(lookInterval)):
		case <-s.wake:
		case <-ctx.Done():
			return
		}
		u.look(ctx)
	}
}

// Nudge lets Run look at the links now.
func (s *Service) Nudge() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (u *upkeep) look(ctx context.Context) {
	u.guards.forgetIdle()
	u.servers.forgetIdle()
	u.peers.forgetIdle()
	u.listings.forgetOld()
	u.admissions.forgetUnless(u.exists)
	u.mounts.forgetUnless(u.exists)
	u.start(linkKey{}, func() { u.recheckReads(ctx) })
	u.standBy(ctx)

	for _, p := range u.cfg.View().PersistentInstances() {
		if !p.Layout().IsBucket() || !findings.Answers(p) || (u.cfg.IsIdle != nil && u.cfg.IsIdle(p)) {
			continue
		}

		for _, l := range u.linksIn(p, "") {
			if l.scanner == u.cfg.Node && !l.isLent() {
				u.start(l.key(), func() { l.lookAfter(ctx) })
			}
		}
		if p.Status.Owner == u.cfg.Node {
			u.start(linkKey{bucket: p.ID}, func() { u.forgetRemoved(ctx, p.ID) })
		}
	}
}

// standBy tries to take over those shared links of other nodes that need it.
func (u *upkeep) standBy(ctx context.Context) {
	if u.cfg.Alive == nil || u.cfg.Raft == nil {
		return
	}

	view, alive, now := u.cfg.View(), u.cfg.Alive(), time.Now()
	if alive == nil {
		return
	}
	u.standby.observe(view, alive, now)

	for _, p := range view.PersistentInstances() {
		for _, l := range u.linksIn(p, "") {
			if !l.Shared || l.isHere() || !findings.Answers(p) {
				continue
			}

			if cause := u.standby.cause(view, u.cfg.Node, l.Node, now); cause != "" {
				u.start(l.key(), func() {
					if err := l.takeOver(ctx, cause); err != nil {
						u.cfg.Logger.Debug("cannot take over a shared link", "link", l.String(), "err", err)
					}
				})
			}
		}
	}
}

// start runs f, unless the same work is still running.
func (u *upkeep) start(key linkKey, f func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.busy[key] {
		return
	}

	u.busy[key] = true
	u.work.Go(func() {
		f()

		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.busy, key)
	})
}

// lookAfter scans a link that is new or was unavailable. For any other directory it only checks the root.
func (l *link) lookAfter(ctx context.Context) {
	_, release, err := l.service.turns.take(ctx, l.key())
	if err != nil {
		return
	}
	defer release()

	limited, cancel := context.WithTimeout(ctx, lookTimeout)
	m, err := l.recall(limited)
	cancel()

	switch {
	case err != nil || !l.isCurrent():
	case m.IsOnDemand:
		l.checkOnDemand(ctx, m)
	case l.status(m).State != wire.LinkReady:
		if _, err := l.scanInTurn(ctx, "", wire.ScanLinks{}, func(int64, int64) {}); err == nil {
			l.service.cfg.Logger.Info("scanned a link", "link", l.String(), "origin", l.Origin)
		}
	case !l.isS3(): // whose requests may cost money
		if err := l.renewGrant(ctx, m); err != nil && ctx.Err() == nil {
			l.noteProblem(ctx, wire.AsError(err).Message)
		}
	}
}

// forgetRemoved asks the database only once after each change of the bucket's row.
func (u *upkeep) forgetRemoved(ctx context.Context, bucket wire.FrameDBID) {
	view := u.cfg.View()
	p, found := view.Persistent(bucket)

	u.mu.Lock()
	isTidy := !found || u.tidyAt[bucket] == p.ModifyIndex
	u.mu.Unlock()
	if isTidy {
		return
	}

	err := u.withTables(ctx, bucket, func(tables bodies.LinkTables) error {
		states, err := tables.States(ctx)
		for _, id := range slices.Sorted(maps.Keys(states)) {
			// The view must be new enough to know the link, or it would delete one that has just been made.
			isLinked := slices.ContainsFunc(p.Links, func(l wire.Link) bool { return bodies.LinkID(l.CreateIndex) == id })
			if err == nil && !isLinked && uint64(id) <= view.Index() {
				err = tables.Forget(ctx, id)
			}
		}
		return err
	})

	if err == nil {
		u.mu.Lock()
		defer u.mu.Unlock()
		u.tidyAt[bucket] = p.ModifyIndex
	}
}

// setProblem logs each change once.
func (s *Service) setProblem(l *link, problem string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if problem == "" {
		delete(s.problems, l.key())
	} else if s.problems[l.key()] != problem {
		s.problems[l.key()] = problem
		s.cfg.Logger.Warn("a link is unavailable", "link", l.String(), "reason", problem)
	}
}

// Findings returns the links that this node scans, and has found unavailable, and what its reads have met.
func (s *Service) Findings() (list []wire.Finding) {
	s.mu.Lock()
	defer s.mu.Unlock()

	view := s.cfg.View()
	for _, p := range view.PersistentInstances() {
		for _, l := range s.linksIn(p, "") {
			_, hasNode := view.Node(l.Node)

			switch problem := s.problems[l.key()]; {
			case l.isLent(): // its jobs name the fault, and nothing looks at it after them
			case problem != "" && s.cfg.AddrFlag != "" && l.Folder == dirbucket.Folder && dirbucket.LinkOf(p) != nil:
				list = append(list, l.goneFinding(problem))
			case problem != "" && l.scanner == s.cfg.Node:
				list = append(list, l.unavailableFinding(problem, p.Bodies.Set))
			case l.Shared && !hasNode && !l.isHere() && p.Status.Owner == s.cfg.Node:
				list = append(list, l.abandonedFinding())
			default:
				list = append(list, l.readFindings()...)
			}
		}
	}
	return list
}

// excludeRemedy is for errors that are stored and may be cut short, where a command could lose its last patterns.
const excludeRemedy = "link its folder again with a further --exclude, and with all settings that framedb bucket list shows"

// goneFinding is for a directory of a personal agent, whose user deletes directories and unplugs disks every day.
func (l *link) goneFinding(problem string) wire.Finding {
	return wire.Finding{
		Grade: wire.GradeWarning, Notice: true, Check: findings.FrameDBs, Node: l.scanner, Storage: l.bucket,
		What: "a directory with jobs is unavailable: " + problem,
		Remedy: "Its results stay readable. If it has moved, run framedb job move OLD NEW. " +
			"To delete its results, run framedb bucket remove " + string(l.bucket) + ".",
	}
}

// unavailableFinding gets the name of the bucket's set, if it has one.
func (l *link) unavailableFinding(problem string, set wire.FrameDBID) wire.Finding {
	moved := l.LinkSpec
	moved.Origin = "ORIGIN"

	f := wire.Finding{
		Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: l.scanner, Storage: l.bucket,
		What:    fmt.Sprintf("the link %q is unavailable: %s", l, problem),
		Remedy:  "Its listing and its results stay, and its jobs wait. They go on when the origin is back. ",
		Command: findings.LinkCommand(l.bucket, moved),
	}
	if !l.OfSet {
		f.Remedy += "If the files have moved, link their new place."
		return f
	}

	moved.Node = ""
	f.Remedy += fmt.Sprintf("If the files have moved on all nodes, run %s. If only here, link their new place in this member.", findings.LinkCommand(set, moved))
	return f
}
