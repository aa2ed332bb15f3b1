package newest

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// forgottenMaster returns the one running master after all Sentinels have lost their state, or all
// members their addresses. Otherwise it returns nil.
func (c *Cluster) forgottenMaster() *Member {
	masters := c.filter(func(m *Member) bool { return m.ReportsMaster })
	if !c.SentinelsStopped || c.named() != nil || len(masters) != 1 {
		return nil
	}
	return masters[0]
}

// reinstate gives the Sentinels a master that they have forgotten, in an epoch after all that they know.
func (c *Cluster) reinstate(master *Member) Choice {
	claim := deploy.Claim{Master: master.Addr}
	for _, known := range c.Claims {
		claim.Epoch = max(claim.Epoch, known.Epoch+1)
	}
	return Choice{Claim: claim, Announce: true}
}

// Followed returns what stands in for Cluster.Claims if no Sentinel has a claim: the member that each running
// Redis names as its master, even a dead one. It returns nothing if they disagree. The driver must have asked
// each server that may run, because a silent one may know a newer master.
//
// It is no step of [Choose], because a driver also gives the claim to its Sentinels while the members wait.
func Followed(named, members []wire.Endpoint) []deploy.Claim {
	var master wire.Endpoint
	for _, next := range named {
		if master.Port != 0 && next != master {
			return nil
		}
		master = next
	}

	if !slices.Contains(members, master) {
		return nil
	}
	return []deploy.Claim{{Master: master}}
}
