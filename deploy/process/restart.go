package process

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
)

// checkLostFiles sets NeedsRestart if a running Redis has lost files that it creates only at start.
func checkLostFiles(p *deploy.Process, s server, id identity, backup bool) {
	var lost string
	if info, err := os.Lstat(s.socket); errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().Type() != fs.ModeSocket {
		p.Socket = "" // no client could connect
		lost = fmt.Sprintf("its socket %s was deleted", s.socket)
	}
	if backup && dirReplaced(s, id) {
		lost = fmt.Sprintf("its directory %s was deleted, so that nothing is backed up", s.dir)
	}
	if lost == "" {
		return
	}
	p.NeedsRestart = true
	p.Reason = lost + ": a restart recreates it as soon as another member can take over (a cluster of one needs a second: set replicas to 2)"
}

// dirReplaced reports whether the working directory of the process was deleted or replaced.
func dirReplaced(s server, id identity) bool {
	cwd, err := os.Stat(fmt.Sprintf("/proc/%d/cwd", id.PID))
	if err != nil {
		return false // it has exited or cannot be inspected
	}
	now, err := os.Stat(s.dir)
	return errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(cwd, now)
}

// Restart implements deploy.Driver.
func (d *Driver) Restart(ctx context.Context, id wire.FrameDBID) error {
	name, ordinal, ok := id.SplitMember()
	if !ok {
		return wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not the ID of a member", id))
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
	m := a.c.member(ordinal)
	if m == nil || !a.c.hasSpec {
		return wire.Errorf(wire.CodeNotFound, "there is no member %s, or its cluster has to be applied first", id)
	}
	if err := a.observe(); err != nil {
		return err
	}
	if err := a.updatePasswords(ctx); err != nil {
		return err
	}
	if err := a.introduceLogin(ctx); err != nil {
		return err
	}
	return a.restart(ctx, m)
}

// restart restarts a member only if it is a replica of a running master.
func (a *clusterApply) restart(ctx context.Context, m *member) error {
	a.claims = a.Driver.claims(ctx, a.runningSentinels())
	s := m.redis(a.Driver)
	claim, agreed := deploy.NewestMaster(a.claims)
	switch {
	case !agreed:
		return wire.Errorf(wire.CodeUnavailable, "%s is not restarted: the Sentinels name no master", m.id)
	case claim.Master == s.Endpoint:
		return wire.Errorf(wire.CodeConflict, "%s is not restarted: it is the master, make another one master first", m.id)
	case !a.endpointRuns(claim.Master):
		return wire.Errorf(wire.CodeUnavailable, "%s is not restarted: the master %s does not run", m.id, address(claim.Master))
	}
	if err := a.stop(ctx, s); err != nil {
		return err
	}
	a.startMembers(ctx, newest.Choice{Claim: claim})
	return a.result()
}
