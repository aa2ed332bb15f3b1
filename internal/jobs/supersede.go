package jobs

import (
	"context"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/retry"
)

// fenceTimeout is how long the workers' agents may take to stop storing. By then, one that does not
// answer has noticed that its coordinator is silent.
const fenceTimeout = notes.Silence + session.CrashGrace

// supersede tells the workers that the job has another version. Their agents close the connections when they
// have stopped storing, and the coordinator ends with the last of them.
func (c *coordinator) supersede(cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.superseded != nil {
		return
	}

	c.superseded = cause
	for _, w := range c.workers {
		w.conn.Send(notes.Note{Kind: notes.Error, Error: wire.AsError(cause)})
	}
	c.settleLocked()
}

// supersedeOthers supersedes the coordinators of any other version, and returns them. It needs the
// job's admission lock.
func (s *Service) supersedeOthers(family ID, version string) []*coordinator {
	others := slices.DeleteFunc(s.relatives(family), func(c *coordinator) bool { return c.definition.Version == version })
	for _, c := range others {
		c.supersede(errSuperseded(c.key.ID, c.definition.Version, version))
	}
	return others
}

// serveFence returns when this agent's coordinators have no workers of another version.
func (s *Service) serveFence(family ID, version string) {
	admission := s.admissionOf(family)
	admission.Lock()
	others := s.supersedeOthers(family, version)
	admission.Unlock()

	for _, c := range others {
		<-c.ctx.Done()
	}
}

// fence returns when no worker stores results of a version other than the job's. It asks the owners of all
// buckets, because another one coordinates after a set has grown.
func (s *Service) fence(ctx context.Context, job *storedJob) error {
	family := familyID(job.Name, job.members)
	members, err := s.Members(family.Bucket)
	if err != nil {
		return err
	}

	waiting, cancel := context.WithTimeout(ctx, fenceTimeout)
	defer cancel()

	var all sync.WaitGroup
	isAsked := map[wire.NodeName]bool{}
	for _, member := range members {
		if isAsked[member.Status.Owner] {
			continue
		}

		isAsked[member.Status.Owner] = true
		all.Go(func() {
			ask := notes.Note{Kind: notes.Fence, Job: family, Version: job.definition.Version}
			if _, err := s.askOwner(waiting, member, ask, fenceTimeout); err != nil {
				retry.Sleep(waiting, fenceTimeout)
			}
		})
	}

	all.Wait()
	return ctx.Err()
}
