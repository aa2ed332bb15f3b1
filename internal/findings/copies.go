package findings

import (
	"fmt"

	"github.com/framedb/framedb/client/wire"
)

// ThreeCopies is the remedy for a persistent instance that has fewer copies than its owner expects.
const ThreeCopies = "For three copies, use an external replicated database, as docs/operations/high-availability.md shows"

// OneCopy returns a sentence if an instance asks for copies that the driver does not make, and otherwise "".
func OneCopy(p *wire.PersistentInstance, driver string) string {
	if driver != "process" || p.External != nil || p.Replicas.TiKV < 2 {
		return ""
	}
	return fmt.Sprintf("persistent instance %s asks for %d TiKV servers, but outside Kubernetes it is one server with one copy of its data",
		p.ID, p.Replicas.TiKV)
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
