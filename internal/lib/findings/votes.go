package findings

import (
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// fragileMajority warns while there would be no leader without the ephemeral and the cordoned nodes.
func fragileMajority(s *wire.Status) []wire.Finding {
	voters, lasting := 0, 0
	var fragile []string
	for _, m := range s.Members {
		if !m.Voter {
			continue
		}

		voters++
		switch {
		case !m.Alive:
		case m.Ephemeral:
			fragile = append(fragile, string(m.Name)+" (ephemeral)")
		case m.Cordoned:
			fragile = append(fragile, string(m.Name)+" (cordoned)")
		default:
			lasting++
		}
	}

	if len(fragile) == 0 || 2*lasting > voters {
		return nil
	}
	return []wire.Finding{{Grade: wire.GradeWarning, Check: Raft, Command: "framedb node list",
		What:   fmt.Sprintf("the majority of the voters depends on nodes that may go at any time: %s", strings.Join(fragile, ", ")),
		Remedy: "Run agents on three permanent nodes that are not cordoned. The votes move there by themselves."}}
}
