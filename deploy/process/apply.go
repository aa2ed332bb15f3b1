package process

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/deploy/redisacl"
)

// clusterApply is the state of one Apply.
type clusterApply struct {
	*Driver
	lock  *dirLock
	c     *cluster
	spec  wire.ClusterSpec
	fresh bool // no server of the cluster has ever run
	// running holds the servers that were seen running, by configuration file.
	running map[string]bool
	claims  []deploy.Claim
	failed  map[string]error // by configuration file
	// passwords is read once per Apply, so that all servers get the same passwords.
	passwords redisacl.Passwords
}

// Apply implements deploy.Driver.
func (d *Driver) Apply(ctx context.Context, name wire.ClusterName, spec wire.ClusterSpec) error {
	if err := spec.Validate(); err != nil {
		return err
	}
	t, err := d.take(ctx, name)
	if err != nil {
		return err
	}
	defer d.release(t)
	a, err := d.begin(t, name)
	if err != nil {
		return err
	}
	if a.c.acrossNodes() {
		return d.occupiedError(name)
	}
	a.spec = spec
	return a.run(ctx)
}

// begin loads a cluster with its last applied spec.
func (d *Driver) begin(t *dirLock, name wire.ClusterName) (*clusterApply, error) {
	procs, err := d.scan()
	if err != nil {
		return nil, err
	}
	c, err := d.load(name, procs)
	if err != nil {
		return nil, err
	}
	return &clusterApply{Driver: d, lock: t, c: c, spec: c.spec, passwords: d.accepted(), running: map[string]bool{}, failed: map[string]error{}}, nil
}

func (a *clusterApply) run(ctx context.Context) error {
	if err := a.prepare(ctx); err != nil {
		return err
	}
	if err := a.observe(); err != nil {
		return err
	}
	if err := a.move(ctx); err != nil {
		return err
	}
	// A server that cannot be given the passwords or the login must not keep others from starting.
	passwordErr := a.updatePasswords(ctx)
	loginErr := a.introduceLogin(ctx)
	a.deleteUnusedBackups(ctx)
	return cmp.Or(a.startAndEnd(ctx), passwordErr, loginErr)
}

// startAndEnd starts the missing servers and removes the surplus members.
func (a *clusterApply) startAndEnd(ctx context.Context) error {
	a.saveSentinelState(ctx)
	if a.isSettled() && a.cfg.Records.Of(a.c.name).Forced == "" {
		return a.result()
	}
	if a.fresh {
		// Start Redis first, or the Sentinels would mark the master as down.
		a.startMembers(ctx, newest.Choice{Claim: *firstMasterClaim(a.c, 0), Promote: true})
		a.startSentinels(ctx, firstMasterClaim(a.c, 0))
	} else {
		a.startSentinels(ctx, nil)
		if a.claims = a.Driver.claims(ctx, a.runningSentinels()); len(a.claims) == 0 {
			a.claims = a.followed(ctx)
		}
		if err := a.startChosen(ctx); err != nil {
			return err
		}
	}
	a.endSurplus(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return a.result()
}

// wanted reports whether the spec includes the member.
func (a *clusterApply) wanted(m *member) bool { return m.ordinal < a.spec.Replicas }

// shouldRun reports whether the member should run. A surplus master stays until another member
// is promoted.
func (a *clusterApply) shouldRun(m *member) bool {
	newest, ok := deploy.NewestMaster(a.claims)
	return a.wanted(m) || ok && newest.Master == m.redis(a.Driver).Endpoint
}

// observe records which servers are running.
func (a *clusterApply) observe() error {
	for _, m := range a.c.members {
		for _, s := range []server{m.redis(a.Driver), m.sentinel()} {
			_, runs, err := a.checkServer(a.lock, s)
			if err != nil {
				return err
			}
			a.setRunning(s, runs)
		}
	}
	return nil
}

func (a *clusterApply) setRunning(s server, runs bool) {
	a.running[s.conf()] = runs
	if runs {
		delete(a.lock.reasons, s.conf())
		delete(a.lock.backups, s.conf())
	}
}

// isSettled reports whether all servers run and no member is surplus.
func (a *clusterApply) isSettled() bool {
	for _, m := range a.c.members {
		if !a.wanted(m) || !a.running[m.redis(a.Driver).conf()] || !a.running[m.sentinel().conf()] {
			return false
		}
	}
	return true
}

func (a *clusterApply) runningSentinels() []wire.Endpoint {
	var running []wire.Endpoint
	for _, m := range a.c.members {
		if s := m.sentinel(); a.running[s.conf()] {
			running = append(running, s.Endpoint)
		}
	}
	return running
}

// target returns the master to configure in a Sentinel without saved state: the newest
// claim, or nil if there is no reliable one.
func (a *clusterApply) target() *deploy.Claim {
	if newest, ok := deploy.NewestMaster(a.claims); ok {
		return &newest
	}
	if len(a.claims) == 0 && len(a.c.members) == 1 {
		return firstMasterClaim(a.c, 0)
	}
	return nil
}

// firstMasterClaim returns the claim that a member is the first master.
func firstMasterClaim(c *cluster, ordinal int) *deploy.Claim {
	m := c.member(ordinal)
	return &deploy.Claim{Master: wire.Endpoint{Host: m.file.Host, Port: m.file.RedisPort}}
}

// startSentinels starts the stopped Sentinels. A Sentinel without saved state monitors the
// master in fallback, or stays stopped if fallback is nil.
func (a *clusterApply) startSentinels(ctx context.Context, fallback *deploy.Claim) {
	others := a.knownMembers()
	var starts []launch
	for _, m := range a.c.members {
		s := m.sentinel()
		if !a.shouldRun(m) || a.running[s.conf()] || a.failed[s.conf()] != nil {
			continue
		}
		k, hasState, err := readSentinelState(s.conf())
		switch {
		case err != nil:
			a.fail(s, err)
			continue
		case !hasState && fallback == nil:
			a.lock.reasons[s.conf()] = "no Sentinel of the cluster could be asked which member is the master"
			continue
		case !hasState:
			k = newSentinelState(*fallback)
		}
		starts = append(starts, launch{s, sentinelConf(&a.cfg, a.passwords, s, &a.spec, k, others)})
	}
	a.startAll(ctx, starts)
}

// saveSentinelState makes running Sentinels rewrite their lost configuration files.
func (a *clusterApply) saveSentinelState(ctx context.Context) {
	for _, m := range a.c.members {
		s := m.sentinel()
		if _, hasState, err := readSentinelState(s.conf()); err != nil || hasState || !a.running[s.conf()] {
			continue
		}
		if err := a.flushConfig(ctx, s.Endpoint); err != nil {
			a.fail(s, fmt.Errorf("rewrite %s: %w", s.conf(), err))
		}
	}
}

func (a *clusterApply) knownMembers() knownMembers {
	b := knownMembers{sentinels: map[string]wire.Endpoint{}}
	for _, m := range a.c.members {
		if !a.wanted(m) {
			continue
		}
		b.replicas = append(b.replicas, m.redis(a.Driver).Endpoint)
		if k, hasState, err := readSentinelState(m.sentinel().conf()); err == nil && hasState {
			b.sentinels[k.id] = m.sentinel().Endpoint
		}
	}
	return b
}

// startMembers starts the stopped members that may start. It starts the master before its
// replicas.
func (a *clusterApply) startMembers(ctx context.Context, choice newest.Choice) {
	for ctx.Err() == nil {
		starts := a.startable(choice)
		if len(starts) == 0 {
			return
		}
		a.startAll(ctx, starts)
	}
}

func (a *clusterApply) startable(choice newest.Choice) []launch {
	var starts []launch
	for _, m := range a.c.members {
		s := m.redis(a.Driver)
		if !a.shouldRun(m) || a.running[s.conf()] || a.failed[s.conf()] != nil {
			continue
		}

		var boot deploy.Boot
		switch master := choice.Claim.Master; {
		case choice.Wait != "":
			a.lock.reasons[s.conf()] = choice.Wait
			continue
		case choice.Promote && s.Endpoint == master:
		case a.endpointRuns(master):
			boot.ReplicaOf = &master
		default:
			a.lock.reasons[s.conf()] = newest.MasterStartsFirst(master)
			continue
		}
		starts = append(starts, launch{s, redisConf(&a.cfg, a.passwords, s, &a.spec, boot)})
	}
	return starts
}

func (a *clusterApply) peer(m *member) deploy.Peer {
	s := m.redis(a.Driver)
	return deploy.Peer{Ordinal: m.ordinal, Endpoint: s.Endpoint, Running: a.running[s.conf()]}
}

func (a *clusterApply) endpointRuns(e wire.Endpoint) bool {
	for _, m := range a.c.members {
		if p := a.peer(m); p.Endpoint == e && p.Running {
			return true
		}
	}
	return false
}

// launch is a server and the file to start it with.
type launch struct {
	server
	conf []byte
}

// startAll starts servers in parallel. It records failures, which the next Apply retries.
func (a *clusterApply) startAll(ctx context.Context, starts []launch) {
	errs := parallel(starts, func(st launch) error { return a.startRepaired(ctx, st) })
	for i, st := range starts {
		if errs[i] != nil {
			a.fail(st.server, errs[i])
			continue
		}
		a.setRunning(st.server, true)
		if m := a.c.memberOf(st.server); !m.file.Started {
			m.file.Started = true
			if err := writeJSON(filepath.Join(m.dir, memberName), m.file); err != nil {
				a.fail(st.server, err)
			}
		}
	}
}

func (a *clusterApply) fail(s server, err error) {
	a.failed[s.conf()] = err
	a.lock.reasons[s.conf()] = err.Error()
	a.log.Warn("could not set up a server", "kind", s.kind, "address", address(s.Endpoint), "error", err)
}

// result returns the first failure in member order. Observe reports all of them.
func (a *clusterApply) result() error {
	for _, m := range a.c.members {
		for _, s := range []server{m.redis(a.Driver), m.sentinel()} {
			if err := a.failed[s.conf()]; err != nil {
				return fmt.Errorf("%s: %w", m.id, err)
			}
		}
	}
	return nil
}

// endSurplus removes the surplus members. It keeps any member that may be the master,
// because the master may hold the only copy of the data.
func (a *clusterApply) endSurplus(ctx context.Context) {
	_, agreed := deploy.NewestMaster(a.claims)
	for _, m := range a.c.members {
		s := m.redis(a.Driver)
		switch {
		case a.wanted(m):
		case !agreed:
			a.lock.reasons[s.conf()] = "is surplus, but no Sentinel could be asked whether it is the master"
		case a.shouldRun(m):
			a.lock.reasons[s.conf()] = "is surplus, but still the master: waiting for a failover to a remaining member"
		default:
			if err := a.retire(ctx, m); err != nil {
				a.fail(s, err)
			}
		}
	}
}

// retire removes a surplus member. It first drops the member from the forwarder's
// configuration, because another cluster may reuse the member's ports.
func (a *clusterApply) retire(ctx context.Context, m *member) error {
	staying := slices.DeleteFunc(slices.Clone(a.c.members), func(m *member) bool { return !a.shouldRun(m) })
	if err := a.updateForwarder(a.c, staying); err != nil {
		return err
	}
	return a.endMember(ctx, a.lock, m)
}
