package cli

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
)

// noteOutages names the databases of a bucket or a set that are down, or those of all buckets if id is
// empty. An agent waits for them for many seconds before it answers.
func (s *session) noteOutages(ctx context.Context, id wire.FrameDBID) {
	all, _ := s.client.PersistentInstances(ctx) // the command's own request reports a failure
	for i, p := range all {
		if p.Bodies != nil && (id == "" || p.ID == id || p.Bodies.Set == id) {
			s.noteOutage(&all[i])
		}
	}
}

func (s *session) noteOutage(bucket *wire.PersistentInstance) {
	status := &bucket.Status
	if !findings.Answers(bucket) && status.Phase != wire.PhaseRemoving && status.Reason != "" {
		s.note("waiting for bucket %s, which is %s: %s", bucket.ID, status.Phase, printable(status.Reason))
	}
}
