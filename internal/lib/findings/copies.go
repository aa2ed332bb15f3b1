package findings

import (
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
)

// ThreeCopies is the remedy for a persistent instance that has fewer copies than its owner expects.
const ThreeCopies = "For three copies, give an instance or a bucket --copies 3 (copies in REST)"

// OneCopy returns a sentence if an instance asks for copies that the driver does not make, and otherwise "".
func OneCopy(p *wire.PersistentInstance, driver string) string {
	if driver != "process" || p.External != nil || p.Replicas.TiKV < 2 {
		return ""
	}
	return fmt.Sprintf("%s asks for %d TiKV servers, but outside Kubernetes it is one server with one copy of its data",
		naming.Instance(p), p.Replicas.TiKV)
}

// OneCopyNotes returns that sentence with its remedy, for the answer to a request.
func OneCopyNotes(p *wire.PersistentInstance, driver string) []string {
	if what := OneCopy(p, driver); what != "" {
		return []string{what + ". " + ThreeCopies}
	}
	return nil
}

func singleCopies(s *wire.Status) (list []wire.Finding) {
	for _, p := range s.Storage {
		if what := OneCopy(&p, s.Driver); what != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Notice: true, Storage: p.ID, What: what,
				Remedy: ThreeCopies + ". Or accept one copy.", Command: fmt.Sprintf("framedb storage scale %s --tikv 1", p.ID)})
		}
	}
	return list
}

// stalledMove reports the move of a bucket with one copy that does not advance.
func stalledMove(s *wire.Status, p *wire.PersistentInstance) []wire.Finding {
	if p.Move == nil || p.Status.Phase == wire.PhaseRemoving {
		return nil
	}

	reason, hasArrived := p.Move.Reason, p.Bodies.Node == p.Move.To
	if hasArrived && p.Status.Phase != wire.PhaseReady {
		reason = "the bucket is not ready there"
	}
	if !slices.ContainsFunc(s.Members, func(m wire.Member) bool { return m.Name == p.Move.To && m.Alive }) {
		reason = "that node does not answer"
	}
	if reason == "" {
		return nil
	}

	f := wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Storage: p.ID, Command: "framedb bucket info " + string(p.ID),
		What:   fmt.Sprintf("the move of bucket %s to node %s does not advance: %s", p.ID, p.Move.To, reason),
		Remedy: "The move goes on when that is fixed."}
	if hasArrived {
		f.Remedy += fmt.Sprintf(" Or stop the agent of %s, and adopt the old folder, which lacks the writes since the pause.", p.Move.To)
		f.Command = fmt.Sprintf("framedb bucket adopt %s --node %s", p.ID, p.Move.From)
	} else {
		f.Remedy += " Or give it up."
		f.Command = fmt.Sprintf("framedb bucket move %s --to %s", p.ID, p.Move.From)
	}
	return []wire.Finding{f}
}

// lossIsReportedFor is how long status reports a forced move.
const lossIsReportedFor = time.Hour

// incompleteCopies reports the members that an instance with three copies lacks, and a recent forced move.
func incompleteCopies(s *wire.Status, now time.Time) (list []wire.Finding) {
	for _, p := range s.Storage {
		list = append(list, stalledMove(s, &p)...)
		if p.Status.Phase == wire.PhaseCreating || p.Status.Phase == wire.PhaseRemoving {
			continue
		}

		list = append(list, missingMembers(s, &p)...)

		if at := p.Status.ForcedAt; now.Sub(at) < lossIsReportedFor {
			list = append(list, wire.Finding{Grade: wire.GradeWrong, Check: FrameDBs, Storage: p.ID,
				What:   fmt.Sprintf("%s may have lost its last writes, because a move was forced at %s", naming.Instance(&p), at.Format(time.RFC3339)),
				Remedy: "Write again what your programs wrote just before the outage. This finding ends after an hour."})
		}
	}
	return list
}

// missingMembers has a finding for each incomplete member. Without a leader, nobody counts the copies.
func missingMembers(s *wire.Status, p *wire.PersistentInstance) (list []wire.Finding) {
	if p.Status.Phase == PhaseUnknown && p.Layout().HasCopies && s.Leader == "" {
		return []wire.Finding{{Grade: wire.GradeWrong, Check: FrameDBs, Storage: p.ID, Command: naming.Command(p, "info"),
			What:   fmt.Sprintf("%s may be unavailable: %s", naming.Instance(p), p.Status.Reason),
			Remedy: "It needs two of its three nodes. Start the nodes that are down."}}
	}

	for _, m := range p.Members {
		if m.Complete {
			continue
		}

		f := wire.Finding{Grade: wire.GradeWarning, Check: FrameDBs, Storage: p.ID, Command: naming.Command(p, "info"),
			What:   fmt.Sprintf("%s has %d of its %d copies; the one on %s is not complete: %s", naming.Instance(p), p.Status.CompleteCopies, p.Copies, m.Node, m.Reason),
			Remedy: "If that does not pass, look at that node and the log of its agent."}
		if m.Command != "" {
			f.Remedy, f.Command = "Bring that copy back, or make a new one.", m.Command
		}
		list = append(list, f)
	}
	return list
}
