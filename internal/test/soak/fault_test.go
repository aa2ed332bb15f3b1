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
	noFault          fault = iota
	killAgentOnce          // the agent is killed
	killAgentThrice        // the agent is killed repeatedly
	killAgentInDrain       // the master hangs, so that frames go to disk; the agent is killed while they are drained
	killAgentInSpool       // the agent is killed while frames are spooled
	killOneReplica
	killMasterOnly
	killMasterAndAgent
	plannedFailover
	masterRestarts // the master returns at the same address
	fullMemory
	kinds // number of fault kinds
)

// faults is the list from which faults are drawn. Repeated entries are more likely, so
// that slow faults stay rare.
var faults = []fault{
	noFault, killAgentOnce, killAgentOnce, killAgentThrice, killAgentThrice, killAgentInDrain, killAgentInDrain, killAgentInDrain, killAgentInSpool, killAgentInSpool,
	killOneReplica, killMasterOnly, killMasterOnly, killMasterAndAgent,
	plannedFailover, plannedFailover, masterRestarts, fullMemory, fullMemory,
}

// progress is how many steps of a round are done.
type progress struct {
	done, total atomic.Int64
	over        chan struct{} // closed when the workers have ended
}

// await waits until part/256 of the steps are done.
func (p *progress) await(part int64) {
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

// injectFault injects a fault. The agent is running when it returns.
func (fx *fixture) injectFault(ctx context.Context, r *rand.Rand, what fault, p *progress) error {
	p.await(r.Int64N(128))
	moment := func(maxDelay int) { <-time.After(time.Duration(r.IntN(maxDelay)) * time.Microsecond) }
	moment(5000)
	switch what {
	case killAgentOnce:
		return fx.killAgent()
	case killAgentThrice:
		for i := range int64(3) {
			p.await((1 + i) * 64)
			moment(20_000)
			if err := fx.killAgent(); err != nil {
				return err
			}
		}
	case killAgentInDrain, killAgentInSpool:
		return fx.injectSpoolFault(ctx, r, what == killAgentInDrain, time.Second)
	case killOneReplica:
		return fx.killReplica(ctx)
	case killMasterOnly:
		return fx.killMaster(ctx)
	case plannedFailover:
		fx.stats.planned.Add(1)
		return fx.failover(ctx, "")
	case masterRestarts:
		return fx.restartMaster(ctx)
	case fullMemory:
		return fx.fill(ctx, time.Duration(200+r.IntN(1500))*time.Millisecond)
	case killMasterAndAgent:
		if r.IntN(2) == 0 {
			return errors.Join(fx.killMaster(ctx), fx.killAgent())
		}
		fx.life.Add(1)
		fx.Kill()
		fx.life.Add(1)
		fx.stats.agents.Add(1)
		err := fx.killMaster(ctx)
		return errors.Join(err, startReady(fx.Agent))
	}
	return nil
}

// injectSpoolFault suspends the master until frames are spooled or a time limit passes. It
// kills the agent at that point or, if inDrain is true, while the spool drains.
func (fx *fixture) injectSpoolFault(ctx context.Context, r *rand.Rand, inDrain bool, maxDelay time.Duration) error {
	pid, err := fx.masterPID(ctx)
	if err != nil {
		return err
	}
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		return err
	}
	defer syscall.Kill(pid, syscall.SIGCONT)
	spooled := eventually("frames go to disk", maxDelay, func() error {
		st, err := fx.api.IngestStatus(ctx, "")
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
		fx.stats.drains.Add(1)
	}
	return fx.killAgent()
}
