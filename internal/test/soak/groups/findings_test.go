package groups

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/test/testkit"
)

// checkFindings checks, when the groups are drained, that doctor warns of each group that has given
// up frames, and of no other.
func (s *scenario) checkFindings() {
	s.t.Helper()
	s.must(testkit.TryEvery(200*time.Millisecond, testkit.PollTimeout, func() error {
		list, err := s.api().Findings(s.t.Context())
		for _, g := range s.groups {
			warned := slices.ContainsFunc(list, func(f wire.Finding) bool { return f.Check == findings.Groups && f.Group == g.name && !f.Notice })
			if must, may := g.gaveUp(); must && !warned || warned && !may {
				err = errors.Join(err, fmt.Errorf("the findings warn of %s: %v, want %v: %+v", g.name, warned, must, list))
			}
		}
		return err
	}))
}

// gaveUp reports whether a drained group's counters must, and whether they may, have frames that
// failed, were lost or lacked its size.
func (g *group) gaveUp() (must, may bool) {
	for _, sub := range g.subs {
		n := sub.tally()
		must = must || !sub.remapped && n.failed > 0
		may = may || sub.destroyed || n.failed+n.skippable > 0
		for number := sub.first; number < len(sub.frames); number++ {
			must = must || !sub.remapped && !sub.mayDrop && !sub.frames[number].garbled && sub.skippable(number)
		}
	}
	return must, may
}
