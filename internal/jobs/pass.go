package jobs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

// pass goes through a bucket. It counts all objects first, and offers as many as fit the window on the
// way. It then offers the rest as the workers take them, and last those that have failed before.
type pass struct {
	*scanner
	ctx   context.Context
	began uint64
	runID string
	// carried has the objects that were unfinished at the beginning. The pass leaves them alone, because
	// its listing may be older than their results.
	carried map[objects.Key]bool
	tallied schedule.Tally

	// isFollowed is true if the pass also offers the objects beyond its horizon. owed counts the unfinished
	// ones within.
	isFollowed bool
	horizon    horizon
	owed       int

	// seenSince is like began, for the scan of links whose files the pass lists. awaited is that scan
	// if it is still running, so that the pass is provisional.
	seenSince uint64
	awaited   *linkScan
	scanTook  time.Duration

	definition definition
	// sourceFolder has the first inputs of the job's chain.
	sourceFolder string
	comparison   *comparison

	offered   int
	countTook time.Duration
	pending   []candidate // fresh or last, and not offered yet
	mistimed  []pair      // the result expires at another time than its input
}

func (p *pass) run() (err error) {
	id, b := p.c.key.ID, p.c.service.bucket(p.member.ID)
	if p.isClaimed {
		p.definition, err = b.confirm(p.ctx, id, p.c.definition)
	} else {
		p.definition, err = b.claim(p.ctx, id, p.c.definition)
	}
	if err == nil && !p.isClaimed {
		err = b.discardFormerParts(p.ctx, &p.definition) // each coordinator does, because one may be interrupted
	}
	if err != nil {
		return err
	}
	p.isClaimed = true

	if p.sourceFolder, err = b.sourceFolder(p.ctx, &p.definition); err != nil {
		return err
	}
	p.comparison = p.newComparison(b)

	if err := p.scanLinks(); err != nil {
		return err
	}

	overflow, hasLast, err := p.count()
	if err == nil && overflow != "" {
		err = p.offerAll(verdictFresh, overflow)
	}
	if err == nil && hasLast {
		err = p.offerAll(verdictLast, "")
	}
	return err
}

func (p *pass) selection() selection {
	return selection{bucket: p.c.service.bucket(p.member.ID), definition: &p.definition, scope: p.c.scope, comparison: p.comparison}
}

func (p *pass) walk(sel selection, f func(candidate, verdict) error) error {
	known := map[string]bool{}

	return sel.walk(p.ctx, func(c candidate) error {
		if err := p.checkResultVersion(c, known); err != nil {
			return err
		}

		if p.carried[c.input.Key] {
			return f(c, verdictCarried)
		}

		v := p.definition.judge(c, p.runID)
		if v == verdictFailed && p.isFollowed && isDueAgain(c.failure, time.Now()) {
			v = verdictLast
		}
		return f(c, v)
	})
}

// checkResultVersion reads the definition again when it meets a version that it does not know. Another
// coordinator may have taken the job over, and this one must not replace the newer results.
func (p *pass) checkResultVersion(c candidate, known map[string]bool) error {
	if c.result == nil {
		return nil
	}

	version := c.result.User[metaVersion]
	if version == p.definition.Version || known[version] {
		return nil
	}
	if len(known) < maxFormer {
		known[version] = true
	}

	if slices.Contains(p.definition.Former, version) {
		return nil
	}
	_, err := p.c.service.bucket(p.member.ID).confirm(p.ctx, p.c.key.ID, p.definition)
	return err
}

// count returns the first fresh key that did not fit the window, and whether any object goes last.
func (p *pass) count() (overflow string, hasLast bool, err error) {
	start := time.Now()
	var n counts
	seen, isChasing := 0, false

	sel := p.selection()
	sel.otherCase, sel.earlier = &n.otherCase, &n.earlier
	if p.awaited == nil { // or a pattern may only lack its files so far
		sel.survey = newSurvey(p.c.key.ID, &p.definition, directoryOf(p.member, &p.definition))
	}

	files := p.newRollCall()
	err = p.walk(sel, func(c candidate, v verdict) error {
		n.count(c, v)
		files.note(c.input)
		p.noteExpiry(c, v)
		if p.horizon.began == 0 {
			p.horizon.extend(c.input)
		}
		if v != verdictDone && v != verdictFailed && p.horizon.covers(c.input) {
			p.owed++
			isChasing = isChasing || p.horizon.hasChanged(c.input)
		}

		hasLast = hasLast || (v == verdictLast && p.wants(c))
		if v == verdictFresh && p.wants(c) && overflow == "" {
			if len(p.pending) == 0 && !p.hasRoom() {
				overflow = string(c.input.Key)
			} else {
				p.pending = append(p.pending, c)
			}
		}

		seen++
		if seen%pageSize == 0 {
			p.flush(verdictFresh)
		}
		return nil
	})
	if err != nil {
		return "", false, err
	}

	p.correctExpiries()
	p.horizon.began = cmp.Or(p.horizon.began, p.began)

	p.c.mu.Lock()
	p.scanner.horizon = p.horizon
	if isChasing {
		p.scanner.horizon.chases++
	}

	if sel.survey != nil {
		sel.survey.ofLinks = p.linked.leftOut
	}
	files.finishLocked(&p.linked)
	p.scanner.survey = sel.survey
	p.scanner.counted, p.scanner.tallied, p.isCounted = n, p.tallied, true
	if p.owed > 0 {
		p.cleanSince = 0 // the workers that wait for another bucket now wait for this one too
	}
	p.c.mu.Unlock()

	p.flush(verdictFresh)
	p.countTook = time.Since(start) - p.comparison.took
	return overflow, hasLast, nil
}

func (p *pass) wants(c candidate) bool { return p.isFollowed || p.horizon.covers(c.input) }

// offerAll offers the objects with this verdict, and waits whenever the window is full.
func (p *pass) offerAll(wanted verdict, from string) error {
	seen := 0
	sel := p.selection()
	sel.from = from

	err := p.walk(sel, func(c candidate, v verdict) error {
		if v == wanted && p.wants(c) {
			p.pending = append(p.pending, c)
		}

		seen++
		if seen%pageSize != 0 {
			return nil
		}

		p.flush(wanted)
		return p.await(p.ctx, p.hasRoomLocked)
	})

	if err == nil {
		p.flush(wanted)
	}
	return err
}

func (p *pass) hasRoom() bool {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()

	return p.hasRoomLocked()
}

func (p *pass) hasRoomLocked() bool { return p.c.scheduler.Waiting(p.member.ID) < p.window }

// flush offers the pending objects together, so that workers get whole batches.
func (p *pass) flush(v verdict) {
	c := p.c
	c.mu.Lock()
	defer c.mu.Unlock()

	pending := p.pending
	p.pending = nil
	if len(pending) == 0 || p.ctx.Err() != nil {
		return
	}

	for _, candidate := range pending {
		if p.awaitsStampLocked(candidate.input.Key) {
			continue
		}

		task := p.definition.taskOf(p.member, candidate, v)
		if v == verdictLast && candidate.failure.User[metaRun] == p.runID {
			task.FailingSince = timeOf(candidate.failure, metaSince)
		}

		if obstacle := cmp.Or(p.definition.obstacle(candidate.input), p.obstacleLocked(task.Key)); obstacle != "" {
			c.scheduler.Refuse(task, schedule.Cause{Message: obstacle, IsFinal: true})
		} else {
			c.scheduler.Offer(task)
		}
	}
	p.offered += len(pending)
	c.settleLocked()
}
