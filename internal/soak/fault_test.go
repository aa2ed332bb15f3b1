package soak

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"syscall"
	"time"
)

// fault is a kind of disruption that is injected while the workers run.
type fault int

const (
	nothing      fault = iota
	agentOnce          // the agent is killed
	agentThrice        // the agent is killed repeatedly
	agentInDrain       // the master hangs, so that frames go to disk; the agent is killed while they are drained
	agentInSpool       // the agent is killed while frames are spooled
	oneReplica
	theMaster
	masterAndAgent
	plannedFailover
	masterRestarts // the master returns at the same address
	fullMemory
	gossipKeys // the keys are rotated, one agent at a time
	kinds      // number of fault kinds
)

// faults is the list from which faults are drawn. Repeated entries are more likely, so
// that slow faults stay rare.
var faults = []fault{
	nothing, agentOnce, agentOnce, agentThrice, agentThrice, agentInDrain, agentInDrain, agentInDrain, agentInSpool, agentInSpool,
	oneReplica, theMaster, theMaster, masterAndAgent,
	plannedFailover, plannedFailover, masterRestarts, fullMemory, fullMemory, gossipKeys,
}

// progress is how many steps of a round are done.
type progress struct {
	done, total atomic.Int64
	over        chan struct{} // closed when the workers have ended
}

// reach waits until part/256 of the steps are done.
func (p *progress) reach(part int64) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for p.done.Load()*256 < p.total.Load()*part {
		select {
		case <-tick.C:
		case <-p.over:
			return
		}
	}
}

// strike injects a fault. The agent is running when it returns.
func (b *fixture) strike(ctx context.Context, r *rand.Rand, what fault, p *progress) error {
	p.reach(r.Int64N(128))
	moment := func(most int) { <-time.After(time.Duration(r.IntN(most)) * time.Microsecond) }
	moment(5000)
	switch what {
	case agentOnce:
		return b.killAgent()
	case agentThrice:
		for i := range int64(3) {
			p.reach((1 + i) * 64)
			moment(20_000)
			if err := b.killAgent(); err != nil {
				return err
			}
		}
	case agentInDrain, agentInSpool:
		return b.strikeSpool(ctx, r, what == agentInDrain, time.Second)
	case oneReplica:
		return b.killReplica(ctx)
	case theMaster:
		return b.killMaster(ctx)
	case plannedFailover:
		b.stats.planned.Add(1)
		return b.failover(ctx, "")
	case masterRestarts:
		return b.restartMaster(ctx)
	case fullMemory:
		return b.fill(ctx, time.Duration(200+r.IntN(1500))*time.Millisecond)
	case gossipKeys:
		b.stats.keys.Add(1)
		return b.gossip.change()
	case masterAndAgent:
		if r.IntN(2) == 0 {
			return errors.Join(b.killMaster(ctx), b.killAgent())
		}
		b.life.Add(1)
		b.Kill()
		b.life.Add(1)
		b.stats.agents.Add(1)
		err := b.killMaster(ctx)
		return errors.Join(err, up(b.Agent))
	}
	return nil
}

// strikeSpool suspends the master until frames are spooled or a time limit passes. It
// kills the agent at that point or, if inDrain is true, while the spool drains.
func (b *fixture) strikeSpool(ctx context.Context, r *rand.Rand, inDrain bool, most time.Duration) error {
	pid, err := b.masterPID(ctx)
	if err != nil {
		return err
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	defer syscall.Kill(pid, syscall.SIGCONT)
	spooled := eventually("frames go to disk", most, func() error {
		st, err := b.api.IngestStatus(ctx, "")
		if err == nil && st.SpoolFrames == 0 {
			err = errors.New("none did")
		}
		return err
	}) == nil
	<-time.After(time.Duration(r.IntN(200)) * time.Millisecond)
	if inDrain {
		if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
			return fmt.Errorf("resume the master: %w", err)
		}
		<-time.After(time.Duration(r.IntN(150)) * time.Millisecond)
	}
	if spooled {
		b.stats.drains.Add(1)
	}
	return b.killAgent()
}
