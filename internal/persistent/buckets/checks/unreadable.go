package checks

import (
	"context"
	"fmt"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/unreadable"
)

// recheckReads ends the findings of readFindings that are no longer true.
func (s *Service) recheckReads(ctx context.Context) {
	var places []unreadable.Place
	for _, p := range s.cfg.View().PersistentInstances() {
		if p.Bodies != nil {
			places = append(places, unreadable.Place(p.Bodies.Identity))
		}
	}
	s.judge.Recheck(ctx, places)
}

// readFindings returns what the reads of this node have met in the bodies of any bucket.
func (s *Service) readFindings() (list []wire.Finding) {
	for _, p := range s.cfg.View().PersistentInstances() {
		if p.Bodies == nil {
			continue
		}

		place := unreadable.Place(p.Bodies.Identity)
		finding := wire.Finding{Grade: wire.GradeWrong, Check: findings.FrameDBs, Node: s.cfg.Node, Storage: p.ID}

		switch cause := s.judge.Outage(place); {
		case cause == "":
			finding.What = s.judge.Faults(place, "bucket "+string(p.ID))
			finding.Remedy = "Check the bucket, which names all such objects. Repair their disk or store, or replace or delete them."
			finding.Command = "framedb bucket check " + string(p.ID)
		case p.Status.Phase == wire.PhaseReady: // any other phase has a finding of its own
			finding.What = fmt.Sprintf("node %s cannot read the large objects of bucket %s: %s", s.cfg.Node, p.ID, cause)
			finding.Remedy = "Check their disk, node or store. Jobs wait, and go on when it is back."
		}

		if finding.What != "" {
			list = append(list, finding)
		}
	}
	return list
}
