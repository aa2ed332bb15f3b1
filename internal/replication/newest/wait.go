package newest

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// stop returns the choice to stop members.
func stop(members []*Member) Choice {
	choice := Choice{Wait: "waits for " + names(members) + " to stop, because another member's data has won"}
	for _, m := range members {
		choice.Stop = append(choice.Stop, m.ID)
	}
	return choice
}

// waitFor returns the wait for members that may have the newest data.
func (c *Cluster) waitFor(missing []*Member) Choice {
	return Choice{Wait: "waits for " + names(missing) + ", whose data may be newer" + c.wayOut()}
}

func waitForStart(master *Member) Choice { return Choice{Wait: MasterStartsFirst(master.Addr)} }

// MasterStartsFirst is why a member does not start while the chosen master does not run.
func MasterStartsFirst(master wire.Endpoint) string {
	return "waits for the master " + address(master) + " to start first"
}

// waitForSentinel returns the wait for a master that only the Sentinels can name.
func (c *Cluster) waitForSentinel() Choice {
	claim, agreed := deploy.NewestMaster(c.Claims)

	var reason string
	switch named := c.named(); {
	case len(c.Claims) == 0:
		reason = "no Sentinel of the cluster could be asked which member is the master"
	case !agreed:
		reason = "the Sentinels name different masters in one epoch: waits until they agree"
	case named != nil && named.State == Unknown:
		reason = fmt.Sprintf("waits until the master %s answers, or Sentinel promotes another member", named.ID)
	default:
		reason = fmt.Sprintf("waits for Sentinel to promote a member that has the data: the master %s does not run, others do", address(claim.Master))
	}
	return Choice{Wait: reason + c.wayOut()}
}

// wayOut names the command that ends a wait, with the member that loses least.
func (c *Cluster) wayOut() string {
	best := c.find((*Member).isLive)
	if best == nil {
		best = c.newestBackup()
	}
	if best == nil {
		best = c.find(func(m *Member) bool { return m.State == Stopped })
	}

	if best == nil {
		return ""
	}
	return fmt.Sprintf("; if this lasts, `framedb cluster failover %s --to %s --force` keeps only the data of %[2]s", c.Name, best.ID)
}

func names(members []*Member) string {
	ids := make([]string, len(members))
	for i, m := range members {
		ids[i] = string(m.ID)
	}
	return strings.Join(ids, " and ")
}

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
