//go:build !race

package copies

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// work lets one part of the world take a step.
func (w *world) work() {
	n := w.nodes[w.random.IntN(len(w.nodes))]
	switch w.random.IntN(10) {
	case 0, 1:
		w.decide()
	case 2:
		w.commit(n)
	case 3, 4:
		w.galera(n)
	default:
		w.agent(n)
	}

	if w.flaw == withPCRecovery && w.random.IntN(20) == 0 {
		w.recoverPrimary()
	}
}

// fault breaks or mends something, but no disk.
func (w *world) fault() {
	n := w.nodes[w.random.IntN(len(w.nodes))]
	switch kind := w.random.IntN(18); kind {
	case 0:
		w.note("power cut of all")
		for _, each := range w.nodes {
			each.server, each.agentUp = nil, w.random.IntN(3) > 0
		}
	case 1:
		w.note("power cut of %s", n.name)
		w.end(n, false)
		n.agentUp = false
	case 2, 3:
		w.note("the server of %s ends, orderly: %v", n.name, kind == 3)
		w.end(n, kind == 3)
	case 4:
		w.note("the agent of %s ends", n.name)
		n.agentUp = false
	case 5:
		if n.server != nil {
			w.note("%s is cut off", n.name)
			w.leave(n, false)
			n.server.isCutOff = true
		}
	case 6:
		n.draining = !n.draining
	case 7:
		_ = w.move(n.name, "", false) // most are refused
	case 8:
		n.isLost = !n.agentUp
	case 9:
		w.note("the agent and the server of %s hang", n.name)
		n.isHung = true
		if n.server != nil {
			w.leave(n, false)
			n.server.isDisconnected = true
		}
	case 10, 11:
		w.lagOrRecover()
	default:
		w.mend(n)
	}
}

// lagOrRecover lets a voter fall behind, or recovers Raft from its log.
func (w *world) lagOrRecover() {
	if w.lagging == nil {
		w.lagging = &raftState{w.record.clone(), maps.Clone(w.reports)}
		return
	}

	w.note("Raft goes back from era %d and term %d to %d and %d", w.record.Era, w.record.Term, w.lagging.record.Era, w.lagging.record.Term)
	w.record, w.reports, w.lagging = w.lagging.record, w.lagging.reports, nil
	w.timers, w.floorCommits = timers{primarySeen: w.now}, nil
	if w.flaw != withoutRecoveries {
		w.recoveries++
	}
}

func (w *world) mend(n *node) {
	n.agentUp, n.isLost, n.isHung = true, false, false
	if n.server != nil {
		n.server.isCutOff = false
	}
}

// diskFault copies a disk, flips a bit on it, wipes it, or swaps it for its copy.
func (w *world) diskFault() {
	if w.record.Origin != "" && w.record.Solo && w.record.ForcedAt.IsZero() {
		return // there is only one copy
	}

	n := w.nodes[w.random.IntN(len(w.nodes))]
	if n.spare == nil || w.random.IntN(3) == 0 {
		n.spare = n.disk.clone()
		return
	}

	if w.random.IntN(4) == 0 {
		w.flipBit(n)
		return
	}

	w.end(n, false)
	mayBeWriter := slices.Contains(w.record.Writers, n.name) || w.reports[n.name].Primary || w.record.Recoveries != w.recoveries
	w.writerLostDisk = w.writerLostDisk || mayBeWriter
	if w.random.IntN(3) == 0 {
		w.note("%s is wiped", n.name)
		n.disk = disk{}
	} else {
		w.note("%s gets its other disk", n.name)
		n.disk, n.spare = *n.spare, n.disk.clone()
	}
}

func (w *world) flipBit(n *node) {
	w.note("a bit flips on %s", n.name)
	n.disk.hasBadPage = n.disk.uuid != ""
}

// hasLostAllIntactCopies reports whether damage is known, and no member has a trusted database without it that Galera accepts.
func (w *world) hasLostAllIntactCopies() bool {
	isMarked := func(m Member) bool { return w.node(m.Node).disk.isMarked }
	isIntact := func(m Member) bool {
		report := w.stoppedReport(w.node(m.Node))
		return !isMarked(m) && !report.NeedsCopy && w.record.Trusts(&m, report)
	}
	return slices.ContainsFunc(w.record.Members, isMarked) && !slices.ContainsFunc(w.record.Members, isIntact)
}

func (w *world) isComplete() bool {
	for _, m := range w.record.Members {
		if s := w.node(m.Node).server; s == nil || s.group == nil || m.Order.Action != Keep || m.MoveTo != "" {
			return false
		}
	}

	active := w.node(cmp.Or(w.record.Active, "a"))
	return w.address == active.name && active.server != nil && active.server.open && len(w.record.Writers) == 1
}

// settle mends all but the disks, and works until the instance is complete.
func (w *world) settle() bool {
	for _, n := range w.nodes {
		w.mend(n)
	}

	return w.workUntil(w.isComplete)
}

func (w *world) workUntil(isDone func() bool) bool {
	for range 3000 {
		if w.work(); isDone() {
			return true
		}
	}
	return false
}

// followAdvice runs the command that the status prints. It returns false if all data is gone.
func (w *world) followAdvice() bool {
	facts := w.facts()
	status := Describe("rows", Decide(w.record, facts), facts)

	_, command, _ := strings.Cut(status.Reason, "`")
	command, _, _ = strings.Cut(command, "`")
	for _, m := range status.Members {
		command = cmp.Or(command, m.Command)
	}

	words := strings.Fields(command)
	value := func(flag string) wire.NodeName {
		if i := slices.Index(words, flag); i >= 0 {
			return wire.NodeName(words[i+1])
		}
		return ""
	}

	err := w.move(value("--from"), value("--to"), slices.Contains(words, "--force"))
	if err != nil && !strings.Contains(status.Reason, noOtherDatabase) {
		w.fail("the advice fails: %v; the status is %+v", err, status)
	}
	return err == nil
}

// runModel returns the first violation of a promise.
func runModel(seed uint64, flaw flaw) error {
	w := newWorld(seed, flaw)
	breaksDisks := seed%2 == 0

	for range 4 {
		if w.random.IntN(4) > 0 {
			w.settle()
		}

		for range 10 {
			if breaksDisks && w.random.IntN(3) == 0 {
				w.diskFault()
			} else {
				w.fault()
			}

			// Some faults come in the middle of a recovery.
			for range w.random.IntN(1 << w.random.IntN(10)) {
				w.work()
			}
		}
	}

	for advised := 0; !w.settle() && w.violation == nil && !w.hasLostAllIntactCopies(); advised++ {
		// After a recovery, a member that was never placed looks like one whose disk is not mounted.
		lacksDirectory := slices.ContainsFunc(w.record.Members, func(m Member) bool { return !w.node(m.Node).disk.placed })
		if mayNeedHelp := breaksDisks || (w.recoveries > 0 && lacksDirectory); !mayNeedHelp || advised > 2*Count {
			w.fail("the instance does not recover: it waits with %+v", w.wait)
		} else if !w.followAdvice() {
			break
		}
	}

	return w.result(seed)
}

func (w *world) result(seed uint64) error {
	if w.violation != nil {
		last := w.trace[max(0, w.violatedAt-40):w.violatedAt]
		return fmt.Errorf("seed %d: %w\n%s", seed, w.violation, strings.Join(last, "\n"))
	}
	return nil
}

// runSeeds runs the fixed seeds of the gate. With FRAMEDB_TEST_SOAK, further ones follow for that long.
func runSeeds(t *testing.T, seedsOfTheGate uint64, runs ...func(uint64, flaw) error) {
	seed, end := uint64(0), time.Now().Add(testkit.SoakLength(t))
	for ; seed < seedsOfTheGate || time.Now().Before(end); seed++ {
		for _, run := range runs {
			if err := run(seed, noFlaw); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Logf("the seeds 0 to %d have passed", seed-1)
}

func TestModelKeepsThePromises(t *testing.T) {
	t.Parallel()
	runSeeds(t, 300, runModel)
}

func TestModelNeedsNoCommandAfterFewFaults(t *testing.T) {
	t.Parallel()
	runSeeds(t, 150, runFlippedBits, runOneFailure, runHungAgent, runFormerActive, runDamagedAlone, runMixedVersions, runTwoMembers)
}

func TestModelNeedsEachRule(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run  func(uint64, flaw) error
		flaw flaw
		want string
	}{
		"with pc.recovery":                  {runModel, withPCRecovery, "loss:"},
		"without tickets":                   {runModel, withoutTickets, "fork:"},
		"without writers":                   {runModel, withoutWriters, "loss:"},
		"without noticing a recovery":       {runModel, withoutRecoveries, "loss:"},
		"without verifying pages":           {runFlippedBits, withoutVerifying, "spread:"},
		"without the former member":         {runOneFailure, withoutFormerMember, "down:"},
		"without trust in a running writer": {runOneFailure, withoutRunningWriter, "down:"},
		"without a damaged member alone":    {runDamagedAlone, withoutDamagedAlone, "down:"},
		"with trust in a running standby":   {runTwoMembers, withRunningStandby, "loss:"},
		"without versions":                  {runMixedVersions, withoutVersions, "down:"},
		"without fences":                    {runFormerActive, withoutFences, "former:"},
		"without the unfenced writers":      {runFormerActive, withoutUnfenced, "former:"},
	} {
		t.Run(name, func(t *testing.T) {
			// The odd seeds break no disk. About one in 140 of them forks without tickets.
			for seed := uint64(1); seed < 2000; seed += 2 {
				if err := c.run(seed, c.flaw); err != nil && strings.Contains(err.Error(), c.want) {
					t.Log(strings.SplitN(err.Error(), "\n", 2)[0])
					return
				}
			}
			t.Errorf("got no violation, want %q", c.want)
		})
	}
}
