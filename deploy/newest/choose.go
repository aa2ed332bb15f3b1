package newest

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
)

// epochLead is how far a claim outbids the known epochs. A missing Sentinel or a failover in progress
// may have a later one, and must not undo the choice.
const epochLead = 1 << 20

// Choice is the result of [Choose].
type Choice struct {
	// Wait says why no member may start or be released now. The fields after Stop are then zero.
	Wait string
	// Stop lists running members whose data must not spread. The driver stops them, and chooses again.
	Stop []wire.FrameDBID

	// Claim names the master, which the stopped members may follow once it runs.
	Claim deploy.Claim
	// Announce says that all Sentinels must first be given Claim.
	Announce bool
	// Promote says that the master is Stopped, and has to be started as master.
	Promote bool
}

// Choose returns the master that the stopped members may follow, or why they must wait. It is pure.
//
// While a member runs with the data, Sentinel chooses the master. Otherwise the master of the newest
// epoch wins, unless its backup is empty, older or torn beside a better one.
func Choose(c Cluster) Choice {
	if master := c.forgottenMaster(); master != nil {
		return c.reinstate(master)
	}

	named := c.named()
	hasMaster := named != nil && named.State == Master

	forced := c.find(func(m *Member) bool { return m.ID == c.Record.Forced && !m.isMissing() })
	if forced != nil && !hasMaster {
		return c.force(forced)
	}
	if outdated := c.outdated(); len(outdated) > 0 {
		return stop(outdated)
	}

	// Without backup, a stopped member has nothing to lose, and a silent one may have the only copy.
	mayRun := func(m *Member) bool { return m.isLive() || (m.State == Unknown && !c.Backup) }
	switch {
	case named != nil && mayRun(named):
		return c.follow(named)
	case c.find(mayRun) != nil, named == nil && c.SentinelUnknown && len(c.Members) > 1, len(c.Members) == 0:
		return c.waitForSentinel()
	}
	return c.afterFullStop(named)
}

// force gives up all data that the forced member lacks.
func (c *Cluster) force(forced *Member) Choice {
	if others := c.filter(func(m *Member) bool { return m != forced && m.isLive() }); len(others) > 0 {
		return stop(others)
	}
	return c.appoint(forced, true)
}

// outdated returns the running members that lack data of a stopped member's backup. A replica that
// is behind its master is none of them, because it will catch up.
func (c *Cluster) outdated() []*Member {
	best := c.newestBackup()
	if best == nil || !c.Backup {
		return nil
	}

	isBehind := func(m *Member) bool { return m.isLive() && c.lacks(m, c.stamp(best)) }
	if named := c.named(); named != nil && (named.isLive() || named.State == Unknown) && !isBehind(named) {
		return nil
	}
	return c.filter(isBehind)
}

// follow lets the stopped members copy from a master that runs.
func (c *Cluster) follow(master *Member) Choice {
	missing := c.filter((*Member).isMissing)
	if c.Backup && len(missing) > 0 && c.lacks(master, c.Record.Noted) {
		return c.waitFor(missing)
	}
	return c.appoint(master, false)
}

// afterFullStop chooses among the backups. named may be nil.
func (c *Cluster) afterFullStop(named *Member) Choice {
	winner := c.winner(named)
	missing := c.filter((*Member).isMissing)

	isUnknown := func(m *Member) bool { return m.State == Unknown }
	isNew := c.Record.LastMaster == "" && c.newestBackup() == nil && !slices.ContainsFunc(missing, isUnknown)
	switch {
	case c.Backup && !isNew && !c.mayStart(winner, named):
		return c.waitFor(c.filter(func(m *Member) bool { return m.isMissing() || m.EpochUnknown }))
	case winner.isMissing():
		return waitForStart(winner)
	}

	// A Sentinel may be about to promote an outdated member, or know a later epoch when it returns.
	// An announcement overrules both.
	hasRivals := c.Backup && !isNew && len(c.Members) > 1
	return c.appoint(winner, winner != named || hasRivals)
}

// mayStart reports whether enough members are back to rule out a copy that is newer than the winner's.
// Any majority has heard of each master that has confirmed a write.
func (c *Cluster) mayStart(winner, named *Member) bool {
	isMajority := func(match func(*Member) bool) bool {
		witnesses := c.filter(func(m *Member) bool { return match(m) && !m.EpochUnknown })
		return 2*len(witnesses) > len(c.Members)
	}
	if c.find((*Member).isMissing) == nil {
		return len(c.Members) == 1 || isMajority(func(*Member) bool { return true })
	}

	// A forced master needs no majority. Only Raft knows of it until the first stamp of its era.
	isNewEra := c.Record.Noted > 0 && !c.Record.ExpectsStamp()
	isNeeded := func(m *Member) bool { return m.isMissing() && (m.Runs || (isNewEra && m.ID == c.Record.LastMaster)) }

	return winner == named && isMajority(c.hasBackup) && !c.lacks(winner, c.Record.Noted) && c.find(isNeeded) == nil
}

// winner returns the best master, if no missing member has newer data.
func (c *Cluster) winner(named *Member) *Member {
	best := c.newestBackup()
	switch {
	case best == nil && named == nil:
		return &c.Members[0]
	case best == nil:
		return named
	}

	candidates := c.filter(func(m *Member) bool { return c.hasBackup(m) && !c.lacks(m, c.stamp(best)) })
	if slices.Contains(candidates, named) {
		best = named
	}

	files := make([]appendonly.State, len(candidates))
	for i, m := range candidates {
		files[i] = m.Files
	}
	if i, found := appendonly.Successor(best.Files, files); found {
		return candidates[i]
	}
	return best
}

// appoint returns the choice of a master. An announced claim outbids all others.
func (c *Cluster) appoint(master *Member, announce bool) Choice {
	claim, _ := deploy.NewestMaster(c.Claims)
	claim.Master = master.Addr

	mayBeOutbid := c.Backup || c.SentinelUnknown || c.find((*Member).isMissing) != nil
	switch {
	case !announce:
	case mayBeOutbid && (len(c.Claims) > 0 || c.Record.Forced != ""):
		claim.Epoch += epochLead
	case len(c.Claims) > 0:
		claim.Epoch++
	}
	return Choice{Claim: claim, Announce: announce, Promote: master.State == Stopped}
}
