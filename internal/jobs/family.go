package jobs

import (
	"cmp"
	"crypto/rand"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/caller"
)

// family is what the coordinators of one job share on an agent. Workers with different selections or
// tokens have a coordinator each, and so have those of a set and those of one of its buckets. Their objects
// may overlap, and none may be processed twice.
type family struct {
	id ID

	// mu guards the remaining fields, and those of the coordinators.
	mu           sync.Mutex
	coordinators []*coordinator
	// run marks the failures that are not tried again for now.
	run string
	// refused has the programs that the job had when an origin last refused an object in this run.
	refused []caller.ID
}

// familyID names a job by the set of its buckets, if they have one.
func familyID(name wire.JobName, members []*wire.PersistentInstance) ID {
	return ID{Bucket: cmp.Or(members[0].Bodies.Set, members[0].ID), Name: name}
}

// relatives returns the coordinators of a family.
func (s *Service) relatives(id ID) []*coordinator {
	return slices.DeleteFunc(s.coordinators(), func(c *coordinator) bool { return c.family.id != id })
}

// enterFamily needs the job's admission lock.
func (c *coordinator) enterFamily(id ID) {
	c.family = &family{id: id}
	if others := c.service.relatives(id); len(others) > 0 {
		c.family = others[0].family
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.coordinators = append(c.coordinators, c)
	for _, relative := range c.coordinators {
		relative.isShared = len(c.coordinators) > 1
	}
}

func (c *coordinator) leaveFamily() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.coordinators = slices.DeleteFunc(c.coordinators, func(other *coordinator) bool { return other == c })
}

func (c *coordinator) hasHadRelatives() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.isShared
}

// beginRunLocked makes the stored failures due again.
func (f *family) beginRunLocked() {
	f.run, f.refused = rand.Text(), nil
	for _, c := range f.coordinators {
		for _, sc := range c.scanners {
			sc.isOutdated = true
		}
	}
}

// assignLocked sends tasks to a worker. It drops those that a relative has in work, and reports whether
// there were any. A later pass finds them again if they still need a result.
func (c *coordinator) assignLocked(a schedule.Assignment) (hasDropped bool) {
	var tasks []schedule.Task
	for _, task := range a.Tasks {
		hasIt := func(other *coordinator) bool { return other != c && other.scheduler.HasBegun(task.Ref) }
		if slices.ContainsFunc(c.coordinators, hasIt) {
			c.scheduler.Drop(a.Worker, task.Ref)
		} else {
			tasks = append(tasks, task)
		}
	}

	if len(tasks) > 0 {
		c.workers[a.Worker].conn.Send(notes.Note{Kind: notes.Assign, Tasks: tasks, IsShared: c.isShared})
	}
	return len(tasks) < len(a.Tasks)
}
