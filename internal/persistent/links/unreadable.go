package links

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/hang"
	"github.com/framedb/framedb/internal/lib/uncached"
	"github.com/framedb/framedb/internal/persistent/unreadable"
)

// place changes with the link, so that a new origin begins without faults.
func (l *link) place() unreadable.Place {
	return unreadable.Place(fmt.Sprint(l.bucket, " ", l.ModifyIndex))
}

// judged calls read, and returns an ErrCorrupt if that fails while other files of the link can be read.
// off is where it begins. A link of another node is judged there.
func judged[T any](ctx context.Context, l *link, key objects.Key, off int64, read func(context.Context) (T, error)) (T, error) {
	result, err := read(ctx)
	if err == nil || !l.isHere() || l.checkLoan(ctx) != nil {
		return result, err
	}

	err = l.service.judge.Explain(ctx, unreadable.Read{
		Place: l.place(), Key: key,
		Again: func(ctx context.Context) (err error) {
			result, err = read(ctx)
			return err
		},
		Neighbors: func(ctx context.Context) (unreadable.Probe, error) { return l.neighborsOf(ctx, key) },
		Recheck:   func(ctx context.Context) error { return l.recheck(ctx, key, off) },
	}, err)
	return result, err
}

// recheck reads a piece of a file as it is now.
func (l *link) recheck(ctx context.Context, key objects.Key, off int64) error {
	info, err := l.statOrigin(ctx, key)
	if err != nil || off >= info.Size {
		return err
	}

	o := l.objectOf(info)
	defer o.Close()
	o.Section(off, min(pieceSize, info.Size-off))

	for err == nil && o.off < o.end {
		_, err = o.next(ctx)
	}
	return err
}

// neighborsOf prefers the witnesses of the last scan, which are spread over the link: bad files lie together.
// It fails for a missing mount, which the upkeep reports.
func (l *link) neighborsOf(ctx context.Context, key objects.Key) (unreadable.Probe, error) {
	m, err := l.recall(ctx)
	if err != nil {
		return nil, err
	}

	inRoot := func(ctx context.Context, f func(context.Context, tree) error) error {
		_, err := enter(ctx, l, func(ctx context.Context, t tree, _ *hang.Watch) (struct{}, error) {
			if err := l.checkRoot(ctx, t, m); err != nil {
				return struct{}{}, err
			}
			return struct{}{}, f(ctx, t)
		})
		return err
	}
	if err := inRoot(ctx, func(context.Context, tree) error { return nil }); err != nil {
		return nil, err
	}

	return func(ctx context.Context) error {
		return inRoot(ctx, func(ctx context.Context, t tree) error {
			p := neighborProbe{ctx: ctx, tree: t, isTried: map[string]bool{l.nameOf(key): true}}
			return p.run(m.Witnesses)
		})
	}, nil
}

// neighborProbe looks for a file that can be read.
type neighborProbe struct {
	ctx     context.Context // of the probe, because a visitor gets none
	tree    tree
	isTried map[string]bool

	failures int
	failure  error // the latest
}

var _ visitor = (*neighborProbe)(nil)

var errReadable = errors.New("a neighbor can be read")

// run also succeeds if the origin can be listed, and has no other file that could tell.
func (p *neighborProbe) run(witnesses []string) (err error) {
	for _, i := range rand.Perm(len(witnesses)) {
		if err = p.try(witnesses[i]); err != nil {
			break
		}
	}
	if err == nil {
		err = p.tree.walk(p.ctx, "", p)
	}

	if err == errReadable {
		return nil
	}
	return cmp.Or(err, p.failure)
}

// try returns nil if the search goes on. A file that is missing, empty or forbidden tells nothing.
func (p *neighborProbe) try(name string) error {
	if p.isTried[name] {
		return nil
	}
	p.isTried[name] = true

	err := readFirstByte(p.ctx, p.tree, name)
	if err == nil {
		return errReadable
	}

	if errors.Is(err, wire.ErrUnavailable) {
		p.failures, p.failure = p.failures+1, err
	}
	if p.failures >= unreadable.MaxNeighbors {
		return p.failure
	}
	return p.ctx.Err()
}

func (p *neighborProbe) visit(f file) error {
	if f.size == 0 {
		return nil
	}
	return p.try(f.name)
}

func (p *neighborProbe) leaveOut(string, wire.LeftOutReason) {}

func (p *neighborProbe) files() glob.Pattern { return "" }

// keep gets a name that cannot even be examined.
func (p *neighborProbe) keep(name string) { p.try(name) }

func readFirstByte(ctx context.Context, t tree, name string) error {
	f, err := t.stat(ctx, name)
	if err != nil {
		return err
	}
	if f.size == 0 {
		return io.EOF
	}

	r, err := t.open(ctx, f, 0, 1)
	if err != nil {
		return err
	}
	defer r.Close()

	if section, isFile := r.(*fileSection); isFile {
		uncached.Drop(section.opened) // the page cache would answer for a dead disk
	} else {
		defer context.AfterFunc(ctx, func() { r.Close() })() // a response outlives its context
	}

	_, err = io.ReadFull(r, make([]byte, 1))
	if _, hasCode := errors.AsType[*wire.Error](err); err != nil && err != errChanged && !hasCode {
		return unavailable("the connection for %q breaks: %v", name, err)
	}
	return err
}

// recheckReads ends the findings of readFindings that are no longer true.
func (s *Service) recheckReads(ctx context.Context) {
	var places []unreadable.Place
	for _, p := range s.cfg.View().PersistentInstances() {
		for _, l := range s.linksIn(p, "") {
			places = append(places, l.place())
		}
	}
	s.judge.Recheck(ctx, places)
}

// readFindings returns what the reads of this node have met in a link. A scan reads no file, so it
// may succeed meanwhile.
func (l *link) readFindings() (list []wire.Finding) {
	s := l.service
	add := func(what, remedy string) {
		list = append(list, wire.Finding{
			Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: s.cfg.Node, Storage: l.bucket, What: what, Remedy: remedy,
		})
	}

	if cause := s.judge.Outage(l.place()); cause != "" {
		add(fmt.Sprintf("node %s cannot read the files of the link %q: %s", s.cfg.Node, l, cause),
			"Check the origin's disk or server. Jobs wait, and go on when it is back.")
	} else if what := s.judge.Faults(l.place(), fmt.Sprintf("the link %q", l)); what != "" {
		add(what, fmt.Sprintf("Repair, replace or delete such a file in %s. Jobs fail it by name, and process the others.", l.Origin))
	}
	return list
}
