package newest

import (
	"cmp"
	"fmt"
	"net"
	"slices"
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
	return c.wait("waits for " + names(missing) + ", whose data may be newer")
}

// wait returns a wait with its way out. A wait for a member that is loading ends by itself.
func (c *Cluster) wait(reason string) Choice {
	if loading := c.find(func(m *Member) bool { return m.Loading }); loading != nil {
		return Choice{Wait: fmt.Sprintf("waits for %s, which is loading its data", loading.ID)}
	}
	return Choice{Wait: reason + c.wayOut()}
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
	return c.wait(reason)
}

// toForce returns the member that loses least by a forced failover, or nil if the owner would refuse one.
// Beside a master that a Sentinel names, the owner accepts only that master, and only if its data is older.
func (c *Cluster) toForce() *Member {
	if master := c.find(c.leadsNewestEpoch); master != nil {
		if c.Backup && c.lacks(master, c.Record.Noted) {
			return master
		}
		return nil
	}

	isStopped := func(m *Member) bool { return m.State == Stopped }
	return cmp.Or(c.find((*Member).isLive), c.newestBackup(), c.find(isStopped))
}

// leadsNewestEpoch reports whether m runs as a master that a Sentinel names in the newest epoch.
func (c *Cluster) leadsNewestEpoch(m *Member) bool {
	claim, _ := deploy.NewestMaster(c.Claims)
	claim.Master = m.Addr
	return m.State == Master && slices.Contains(c.Claims, claim)
}

// wayOut names the command that ends a wait, if there is one.
func (c *Cluster) wayOut() string {
	best := c.toForce()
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
