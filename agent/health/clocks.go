package health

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

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/lib/findings"
)

const (
	// ClockInterval is the pause between two readings of the other agents' clocks.
	ClockInterval = 30 * time.Second
	// clockWitnesses is how many other agents are asked. All would cost the square of a deployment's size.
	clockWitnesses = 8
)

// ClockCheck compares a node's clock with those of the other agents.
type ClockCheck struct {
	Node     wire.NodeName
	Clocks   *clocks.Watch
	Dir      *datadir.Dir
	Log      *slog.Logger
	Members  func() []wire.Member
	AskReady func(ctx context.Context, addr string) (status int, header http.Header)
}

// Findings reports the clocks that are in doubt.
func (c ClockCheck) Findings() []wire.Finding { return clockFindings(c.Node, c.Clocks.Doubts()) }

func (c ClockCheck) Compare(ctx context.Context) {
	readings := c.readClocks(ctx)
	if ctx.Err() != nil {
		return
	}

	c.Clocks.SetPeers(readings)
	if !c.Clocks.TrustsOwn() {
		c.Log.Debug("nothing is deleted by age, because this node's clock is in doubt")
		return
	}

	// The file keeps its time while the clock is in doubt, so that a restart does not end a hold.
	if err := os.WriteFile(c.Dir.Join(datadir.ClockFile), nil, 0o600); err != nil {
		c.Log.Debug("the time cannot be noted in the data directory", "err", err)
	}
}

// readClocks takes the Date header of /readyz, which agents of all versions send.
func (c ClockCheck) readClocks(ctx context.Context) (readings []clocks.Reading) {
	ctx, cancel := context.WithTimeout(ctx, clocks.MaxLatency)
	defer cancel()

	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, m := range witnesses(c.Members(), c.Node) {
		asking.Go(func() {
			status, header := c.AskReady(ctx, m.Address)
			date, err := http.ParseTime(header.Get("Date"))
			if err != nil || (status != http.StatusOK && status != http.StatusServiceUnavailable) {
				return
			}

			mu.Lock()
			defer mu.Unlock()
			readings = append(readings, c.Clocks.Read(date))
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
