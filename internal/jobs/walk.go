package jobs

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// candidate is an input with all that the job has stored about it.
type candidate struct {
	pair
	failure *bodies.Entry // nil if there is none; it may be outdated
}

// walk calls f for each input in the order of the keys, until f returns an error. It costs a listing
// of the inputs and one of the results. Failures are named by a hash, so they are looked up, and only
// if there are any.
func (s selection) walk(ctx context.Context, f func(candidate) error) error {
	hasNoFailures, err := s.bucket.isEmpty(ctx, jobwire.FailuresFolder(s.definition.Name))
	if err != nil {
		return err
	}
	if hasNoFailures {
		return s.pairs(ctx, func(p pair) error { return f(candidate{pair: p}) })
	}

	var waiting []pair
	err = s.pairs(ctx, func(p pair) error {
		waiting = append(waiting, p)
		if len(waiting) < pageSize {
			return nil
		}

		page := waiting
		waiting = nil
		return s.addFailures(ctx, page, f)
	})
	if err != nil {
		return err
	}
	return s.addFailures(ctx, waiting, f)
}

func (s selection) addFailures(ctx context.Context, page []pair, f func(candidate) error) error {
	var keys []objects.Key
	wanted := make([]objects.Key, len(page))
	for i, p := range page {
		if p.input != nil && !s.definition.isCurrent(p.result, p.input) {
			wanted[i] = failureKey(s.definition.Name, p.input.Key)
			keys = append(keys, wanted[i])
		}
	}

	failures, err := s.bucket.findAll(ctx, keys)
	if err != nil {
		return err
	}

	for i, p := range page {
		c := candidate{pair: p}
		if failure, found := failures[wanted[i]]; found {
			c.failure = &failure
		}
		if err := s.compareAlone(ctx, c.failure, c.input); err != nil {
			return err
		}
		if err := f(c); err != nil {
			return err
		}
	}
	return nil
}

// verdict is what a run does about an input.
type verdict int

const (
	verdictDone    verdict = iota
	verdictFresh           // it is processed in the order of the keys
	verdictLast            // it is tried again after all others
	verdictFailed          // this run leaves it alone
	verdictCarried         // it is in work already
)

// noRun is the run of those who only look. To them, each final failure stands.
const noRun = ""

func (d *definition) judge(c candidate, run string) verdict {
	switch {
	case d.isCurrent(c.result, c.input):
		return verdictDone
	case !d.isCurrent(c.failure, c.input):
		return verdictFresh
	}

	switch stateOf(c.failure) {
	case schedule.Crashed:
		return verdictFresh
	case schedule.Killer:
		return verdictFailed
	case schedule.Failed:
		if run == noRun || run == c.failure.User[metaRun] || c.failure.User[metaLasting] != "" {
			return verdictFailed
		}
	}
	return verdictLast
}

// counts is the result of a walk over a bucket.
type counts struct {
	schedule.Tally
	left, otherCase int64
	earlier         lack
	// unreadBytes is the size of the objects that are left, and whose parts nobody has counted.
	unreadBytes int64
}

func (n *counts) count(c candidate, v verdict) {
	switch v {
	case verdictFailed:
		n.Failed++
		n.Parts = n.Parts.Plus(partsOf(c.failure))
	case verdictFresh, verdictLast, verdictCarried:
		n.left++
		n.unreadBytes += c.input.Size
	case verdictDone:
		n.Done++
		n.Parts = n.Parts.Plus(partsOf(c.result))
		switch c.result.User[metaRead] {
		case readLocally:
			n.ReadLocally++
		case readRemotely:
			n.ReadRemotely++
		}
	}
}

// The values of metaRead.
const readLocally, readRemotely = "local", "remote"

func (n *counts) addTo(job *wire.Job) {
	job.Done += n.Done
	job.Left += n.left
	job.OtherCase += n.otherCase
	job.Failed += n.Failed
	n.earlier.addTo(&job.JobProgress)
	job.ReadLocally += n.ReadLocally
	job.ReadRemotely += n.ReadRemotely
}

// taskOf returns the task for an input that needs a result.
func (d *definition) taskOf(member *wire.PersistentInstance, c candidate, v verdict) schedule.Task {
	in := c.input
	t := taskOfObject(member, in)
	t.HasRecord, t.Retry = c.failure != nil, v == verdictLast

	if in.Source != nil {
		t.Source = new(taskOfObject(member, in.Source))
	}
	if c.result != nil {
		t.OldResult = c.result.Name.String()
	}
	if d.isCurrent(c.failure, in) {
		t.Unproven = c.failure.User[metaUnproven] != ""
		t.Crashes = crashesOf(c.failure)
		t.Alone = t.Crashes > 0 || stateOf(c.failure) == schedule.Crashed
	}
	return t
}

func taskOfObject(member *wire.PersistentInstance, in *bodies.Entry) schedule.Task {
	t := schedule.Task{
		Ref: schedule.Ref{Bucket: member.ID, Key: in.Key}, Node: member.Bodies.Node,
		Size: in.Size, Sum: sumOf(in), ContentType: in.ContentType, User: in.User, Expires: in.Expires,
	}

	if in.Linked {
		t.IsLinked, t.Node = true, in.Node
		t.InDirectory, t.Changed, t.Content = in.InDirectory, in.Changed, in.Content
	} else if member.Layout().Kind == wire.FilesOnMembers {
		for _, m := range member.Members {
			t.Members = append(t.Members, m.Node)
		}
	}
	return t
}

// obstacle returns why no worker could finish an input, or "".
func (d *definition) obstacle(input *bodies.Entry) string {
	if input.Damaged {
		return "the object is damaged: restore, replace or delete it"
	}

	if excess := len(d.longestFolder()) + len(input.Key) - objects.MaxKey; excess > 0 {
		return fmt.Sprintf("the key of its result would be %d bytes longer than the %d that a key may have: give the object or the job a shorter name", excess, objects.MaxKey)
	}
	return ""
}
