package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/peers/clocks"
	"github.com/framedb/framedb/internal/retry"
)

const (
	// clockInterval is the pause between two readings of the other agents' clocks.
	clockInterval = 30 * time.Second
	// clockWitnesses is how many other agents are asked. All would cost the square of a deployment's size.
	clockWitnesses = 8
)

// openClocks comes before all parts that delete by age.
func openClocks(_ context.Context, a *agent) error {
	var lastSeen time.Time
	if info, err := os.Stat(a.dir.Join(datadir.ClockFile)); err == nil {
		lastSeen = info.ModTime()
	}

	a.clocks = clocks.New(lastSeen)
	return nil
}

// watchClocks compares this node's clock with the others, once the store knows them.
func watchClocks(_ context.Context, a *agent) error {
	a.runLoop("clocks", func(ctx context.Context) {
		for ok := a.store.WaitReady(ctx) == nil; ok; ok = retry.Sleep(ctx, clockInterval) {
			a.clockCheck().compareClocks(ctx)
		}
	})
	return nil
}

func (a *agent) clockCheck() clockCheck {
	return clockCheck{node: a.node, clocks: a.clocks, dir: a.dir, log: a.log, members: a.members, askReady: a.askReady}
}

// clockCheck compares a node's clock with those of the other agents.
type clockCheck struct {
	node     wire.NodeName
	clocks   *clocks.Watch
	dir      *datadir.Dir
	log      *slog.Logger
	members  func() []wire.Member
	askReady func(ctx context.Context, addr string) (status int, header http.Header)
}

// findings reports the clocks that are in doubt.
func (c clockCheck) findings() []wire.Finding { return clockFindings(c.node, c.clocks.Doubts()) }

func (c clockCheck) compareClocks(ctx context.Context) {
	readings := c.readClocks(ctx)
	if ctx.Err() != nil {
		return
	}

	c.clocks.SetPeers(readings)
	if !c.clocks.TrustsOwn() {
		c.log.Debug("nothing is deleted by age, because this node's clock is in doubt")
		return
	}

	// The file keeps its time while the clock is in doubt, so that a restart does not end a hold.
	if err := os.WriteFile(c.dir.Join(datadir.ClockFile), nil, 0o600); err != nil {
		c.log.Debug("the time cannot be noted in the data directory", "err", err)
	}
}

// readClocks takes the Date header of /readyz, which agents of all versions send.
func (c clockCheck) readClocks(ctx context.Context) (readings []clocks.Reading) {
	ctx, cancel := context.WithTimeout(ctx, clocks.MaxLatency)
	defer cancel()

	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, m := range witnesses(c.members(), c.node) {
		asking.Go(func() {
			status, header := c.askReady(ctx, m.Address)
			date, err := http.ParseTime(header.Get("Date"))
			if err != nil || (status != http.StatusOK && status != http.StatusServiceUnavailable) {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			readings = append(readings, c.clocks.Read(date))
		})
	}
	asking.Wait()
	return readings
}

// witnesses returns the agents whose names follow self, as in a ring. The live ones come first. Just after
// a start, gossip may not know yet that the others are alive.
func witnesses(members []wire.Member, self wire.NodeName) []wire.Member {
	rank := func(m wire.Member) (r int) {
		if !m.Alive {
			r += 2
		}
		if m.Name < self {
			r++
		}
		return r
	}

	others := slices.DeleteFunc(members, func(m wire.Member) bool { return m.Name == self })
	slices.SortFunc(others, func(a, b wire.Member) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Name, b.Name)) })
	return others[:min(len(others), clockWitnesses)]
}

func clockFindings(node wire.NodeName, doubts []clocks.Doubt) (list []wire.Finding) {
	for _, d := range doubts {
		f := wire.Finding{Grade: wire.GradeWarning, Check: findings.Clocks, Node: node, Storage: wire.FrameDBID(d.Database)}
		subject, others := "node "+string(node), "the other agents"
		if d.Database != "" {
			subject, others = "the database of "+d.Database, "the agents"
		}

		if d.Ahead != 0 {
			f.What = fmt.Sprintf("the clock of %s is %s %s", subject, signed(d.Ahead, "ahead of", "behind"), others)
			f.Remedy = "Synchronize the clocks with NTP. Until then, nothing is deleted by that clock, except video on a full disk. Objects that it calls expired are hidden."
		} else {
			f.Notice = true
			f.What = fmt.Sprintf("the clock of %s has jumped %s", subject, signed(d.Jump, "forward", "back"))
			f.Remedy = fmt.Sprintf("Check that its time is right. For another %v, nothing is deleted by that clock, except video on a full disk.", d.Left.Round(time.Minute))
		}
		list = append(list, f)
	}
	return list
}

// signed gives a duration in whole minutes, with a word for its direction.
func signed(d time.Duration, positive, negative string) string {
	direction := positive
	if d < 0 {
		direction = negative
	}
	return fmt.Sprint(d.Abs().Round(time.Minute), " ", direction)
}
