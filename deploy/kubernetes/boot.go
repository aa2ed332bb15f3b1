package kubernetes

import (
	"fmt"
	"net"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/redisacl"
)

// serverState is the observed state of one server.
type serverState int

const (
	serverAbsent serverState = iota // its container is not running
	serverSilent                    // it is running but did not respond
	serverHeld                      // it waits for the driver to name its master
	serverActive                    // it is master or replica, or a Sentinel that knows the master
)

// loadingReason is why a held member gets no role yet.
const loadingReason = "it is loading its data"

// memberState is the observed state of a member's two servers.
type memberState struct {
	ordinal int
	redis   serverState
	// master is the master of an active Redis. For the master, it is its own address.
	master wire.Endpoint
	// data is true if Redis has keys. A held one has loaded them from its append-only file.
	data bool
	// stamp is read if Redis has an append-only file, and is not loading.
	stamp               deploy.Stamp
	appendOnly, loading bool
	// emptyBase is true if a held Redis has loaded only the end of its backup.
	emptyBase bool
	sentinel  serverState
	claim     deploy.Claim // set if the Sentinel is active
	// redisLogins and sentinelLogins hold the sorted hashes of the application passwords that
	// each server accepts, or nil if unknown.
	redisLogins, sentinelLogins redisacl.Logins
	// redisForeign and sentinelForeign are true if the server is running but lacks the
	// cluster's own users.
	redisForeign, sentinelForeign bool
	// empty says that an active Redis has copied nothing since its start.
	empty bool
	// givenUp says that nobody waits for this member, because its node was removed.
	givenUp bool
}

// order assigns a role to a server.
type order struct {
	ordinal int
	// master is the member that a Redis replicates from, or that a Sentinel monitors.
	master   wire.Endpoint
	sentinel bool
	promotes bool // this Redis is the master
	restarts bool // this Redis ends, and is held when its container has restarted
	// announces is set for a Sentinel that already monitors a master.
	announces *announcement
}

// orders holds the role assignments in sending order, and the reasons why other servers
// stay held.
type orders struct {
	assignments                   []order
	redisReasons, sentinelReasons map[int]string // by ordinal
}

// changeRunning reports whether an order concerns a server that is not held.
func (o *orders) changeRunning(members []memberState) bool {
	return slices.ContainsFunc(o.assignments, func(o order) bool {
		return slices.ContainsFunc(members, func(m memberState) bool {
			return m.ordinal == o.ordinal && !o.sentinel && m.redis == serverActive
		})
	})
}

// decide turns the result of newest.Choose into orders. It is pure, and needs only the design's
// layout, name, spec and record.
func decide(members []memberState, design *Design) orders {
	b := boot{members: members, design: design}
	b.out.redisReasons, b.out.sentinelReasons = map[int]string{}, map[int]string{}
	for _, m := range members {
		if m.sentinel == serverActive {
			b.claims = append(b.claims, m.claim)
		}
	}
	if len(b.claims) == 0 {
		b.claims = b.followed()
	}

	choice := newest.Choose(b.cluster())
	if choice.Wait != "" {
		b.hold(choice)
	} else {
		b.announce(choice)
		b.release(choice)
		b.claims = []deploy.Claim{choice.Claim}
	}
	b.watch(choice)
	return b.out
}

type boot struct {
	members []memberState
	design  *Design
	claims  []deploy.Claim
	out     orders
}

func (b *boot) addressOf(ordinal int) wire.Endpoint {
	return b.design.Layout.redis(b.design.Name, ordinal)
}

func (b *boot) send(o order) { b.out.assignments = append(b.out.assignments, o) }

// followed substitutes for the Sentinels' claims if no running Sentinel knows the master.
func (b *boot) followed() []deploy.Claim {
	var named, members []wire.Endpoint
	for _, m := range b.members {
		if m.sentinel == serverSilent || m.redis == serverSilent {
			return nil
		}

		members = append(members, b.addressOf(m.ordinal))
		if m.redis == serverActive {
			named = append(named, m.master)
		}
	}
	return newest.Followed(named, members)
}

func (b *boot) cluster() newest.Cluster {
	c := newest.Cluster{Name: b.design.Name, Backup: b.design.Spec.Backup, Record: b.design.record, Claims: b.claims}
	for _, m := range b.members {
		if m.givenUp {
			continue
		}

		sentinelAnswers := m.sentinel == serverHeld || m.sentinel == serverActive
		c.SentinelUnknown = c.SentinelUnknown || m.sentinel == serverSilent
		c.Members = append(c.Members, newest.Member{
			ID: c.Name.Member(m.ordinal), Addr: b.addressOf(m.ordinal), State: b.stateOf(&m),
			Copy: deploy.Copy{HasKeys: m.data, Stamp: m.stamp}, Epoch: m.claim.Epoch,
			EpochUnknown: !sentinelAnswers, Runs: m.loading || (m.redis == serverSilent && sentinelAnswers), Loading: m.loading,
		})
	}
	return c
}

func (b *boot) stateOf(m *memberState) newest.State {
	switch {
	case m.redis == serverAbsent || m.emptyBase:
		return newest.Absent
	case m.redis == serverSilent || m.loading:
		return newest.Unknown
	case m.redis == serverHeld || m.empty:
		return newest.Stopped
	case m.master == b.addressOf(m.ordinal):
		return newest.Master
	}
	return newest.Replica
}

// hold keeps the held members waiting, and restarts those that have to stop.
func (b *boot) hold(choice newest.Choice) {
	for _, m := range b.members {
		if m.redis == serverHeld {
			b.out.redisReasons[m.ordinal] = choice.Wait
		}
		if m.redis == serverHeld && m.loading {
			b.out.redisReasons[m.ordinal] = loadingReason
		}
		if slices.Contains(choice.Stop, b.design.Name.Member(m.ordinal)) {
			b.send(order{ordinal: m.ordinal, restarts: true})
		}
	}
}

// announce gives a new claim to the Sentinels that have a master.
func (b *boot) announce(choice newest.Choice) {
	for _, m := range b.members {
		if choice.Announce && m.sentinel == serverActive {
			b.send(order{ordinal: m.ordinal, master: choice.Claim.Master, sentinel: true, announces: b.announcement(m.ordinal, choice.Claim)})
		}
	}
}

// announcement returns nil for the only Sentinel, which needs no epoch. It prefers a sender that
// runs, because Sentinel blocks while it resolves the sender's name.
func (b *boot) announcement(to int, claim deploy.Claim) (a *announcement) {
	for _, m := range b.members {
		if m.ordinal != to && (a == nil || m.sentinel == serverActive) {
			id := fmt.Sprintf("%s%02d", sentinelID(b.design.Layout.Namespace, b.design.Name), m.ordinal)
			a = &announcement{epoch: claim.Epoch, from: b.addressOf(m.ordinal).Host, senderID: id}
		}
	}
	return a
}

// release promotes the master if it is stopped, and then lets the other held members follow it.
func (b *boot) release(choice newest.Choice) {
	master := choice.Claim.Master
	for _, m := range b.members {
		if choice.Promote && b.addressOf(m.ordinal) == master {
			b.send(order{ordinal: m.ordinal, master: master, promotes: true})
		}
	}

	for _, m := range b.members {
		switch {
		case m.redis == serverHeld && m.loading:
			b.out.redisReasons[m.ordinal] = loadingReason
		case b.addressOf(m.ordinal) == master:
		case m.redis == serverHeld, m.empty && choice.Announce:
			b.send(order{ordinal: m.ordinal, master: master})
		}
	}
}

// watch assigns the master to the held Sentinels.
func (b *boot) watch(choice newest.Choice) {
	claim, known := deploy.NewestMaster(b.claims)
	for _, m := range b.members {
		switch {
		case m.sentinel != serverHeld:
		case known:
			b.send(order{ordinal: m.ordinal, master: claim.Master, sentinel: true})
			if choice.Announce && claim.Epoch > 0 {
				b.send(order{ordinal: m.ordinal, master: claim.Master, sentinel: true, announces: b.announcement(m.ordinal, claim)})
			}
		default:
			b.out.sentinelReasons[m.ordinal] = "waits: no Sentinel of the cluster could be asked which member is the master"
		}
	}
}

func (o order) String() string {
	if o.restarts {
		return fmt.Sprintf("member %d restarts, because another member's data has won", o.ordinal)
	}
	if o.sentinel {
		return fmt.Sprintf("the Sentinel of member %d watches %s", o.ordinal, address(o.master))
	}
	return fmt.Sprintf("member %d follows %s", o.ordinal, address(o.master))
}

func address(e wire.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(e.Port)) }
