package jobs

import (
	"math"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// returnToVersion lets a worker of a personal agent take an earlier version back, if the later ones have neither
// workers nor answers, as after a typo. The job forgets those versions, so they can be tried again. On any
// other agent, an old worker that restarts would undo a rollout. It needs the job's admission lock.
func (s *Service) returnToVersion(id ID, join *joinRequest, members []*wire.PersistentInstance) error {
	if !s.cfg.IsPersonal || join.Resumed || len(members) != 1 {
		return nil
	}

	b, wanted := s.bucket(members[0].ID), &join.Definition
	stored, err := b.definition(s.ctx, id.Name)
	if err != nil {
		return nil // the claim reports it
	}

	i := slices.Index(stored.Former, wanted.Version)
	if i < 0 || slices.ContainsFunc(s.relatives(familyID(id.Name, members)), (*coordinator).hasWorkers) {
		return nil
	}

	later := append(slices.Clone(stored.Former[i+1:]), stored.Version)
	if wanted.hasCheckpoints(wanted.Version) && stored.hasCheckpoints(wanted.Version) {
		later = slices.DeleteFunc(later, stored.hasCheckpoints) // the directory keeps their answers
	}
	if hasAnswers, err := b.mayHaveAnswers(s.ctx, id.Name, later, math.MaxInt); hasAnswers || err != nil {
		return err
	}

	earlier := stored.withVersion(wanted.Version)
	earlier.Former = stored.Former[:i]
	if err := earlier.refuses(id, wanted); err != nil {
		return err
	}

	if err := b.swapDefinition(s.ctx, earlier, stored.name); err != nil {
		return wire.Errorf(wire.CodeUnavailable, "job %s cannot return to the version %s: %s", id.Name, wanted.Version, wire.AsError(err).Message)
	}
	return nil
}

func (c *coordinator) hasWorkers() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return len(c.workers) > 0
}
