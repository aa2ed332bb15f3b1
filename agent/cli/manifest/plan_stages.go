package manifest

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// stages tells which sources belong to a stage while a plan is applied.
type stages struct {
	patterns map[wire.GroupName][]string // of each stage
	origins  map[wire.SourceID]bool      // the sources that have groups
	mapped   map[wire.SourceID]bool      // the sources that stages have now
}

func (p *planner) plannedStages() stages {
	s := stages{patterns: map[wire.GroupName][]string{}, origins: map[wire.SourceID]bool{}, mapped: map[wire.SourceID]bool{}}
	for _, g := range p.live.queues.Records {
		if g.Forward {
			s.patterns[g.Name] = g.Sources
		}
	}
	for _, g := range p.file.Groups {
		delete(s.patterns, g.Name)
		if g.Forward {
			s.patterns[g.Name] = g.Sources
		}
	}
	if len(s.patterns) == 0 {
		return s
	}

	for _, m := range slices.Concat(p.live.mappings, p.file.Mappings) {
		s.origins[m.Source] = s.origins[m.Source] || wire.HasGroups(m.Metadata)
	}
	for _, m := range p.live.stages {
		s.mapped[m.Source] = true
	}
	return s
}

// checkFree refuses a new mapping for a stage's source. The agent would refuse it too, or else it
// would come first and take the name from the stage.
func (s stages) checkFree(source wire.SourceID) error {
	name, origin, _ := strings.Cut(string(source), ".")
	patterns, isStage := s.patterns[wire.GroupName(name)]

	readsOrigin := func(pattern string) bool {
		if before, rest, _ := strings.Cut(pattern, "."); rest != "" && s.patterns[wire.GroupName(before)] != nil {
			pattern = rest
		}
		return s.origins[wire.SourceID(origin)] && wire.SourceID(origin).Matches(pattern)
	}
	if isStage && (s.mapped[source] || slices.ContainsFunc(patterns, readsOrigin)) {
		return invalid("source_id", "it belongs to the stage %s, whose sources the agents map: delete this entry", name)
	}
	return nil
}
