package member

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
)

func TestDatabaseIsDeletedOnlyWithEvidenceOfOtherCopies(t *testing.T) {
	moved := func(fx *fixture) { fx.moveAway(); fx.complete = 3 }
	withLostWrites := func(fx *fixture) {
		fx.record.ForcedEra = 1
		fx.must(os.Mkdir(filepath.Join(string(fx.host.dir), "data.era-1.time"), 0o700))
	}
	grown := func(fx *fixture) { fx.record.UUID, fx.record.Origin = "", "c" }
	cramped := func(fx *fixture) { fx.own().Ticket, fx.own().MayDiscard = "", true }

	for name, c := range map[string]struct {
		change func(*fixture)
		want   fate
	}{
		"stopped":                           {func(*fixture) {}, inPlace},
		"unknown to Raft":                   {func(fx *fixture) { fx.record.Identity = "another" }, inPlace},
		"moved":                             {moved, deleted},
		"moved, before its successor":       {func(fx *fixture) { moved(fx); fx.complete = 2 }, inPlace},
		"moved by force":                    {func(fx *fixture) { moved(fx); fx.record.ForcedEra = 2 }, inPlace},
		"moved, beside lost writes":         {func(fx *fixture) { moved(fx); withLostWrites(fx) }, inPlace},
		"moved, in an old view":             {func(fx *fixture) { moved(fx); fx.store.isCutOff = true }, inPlace},
		"placed again":                      {func(fx *fixture) { fx.order(copies.Place) }, setAside},
		"placed again, in an old view":      {func(fx *fixture) { fx.order(copies.Place); fx.store.isCutOff = true }, inPlace},
		"joining":                           {func(fx *fixture) { fx.order(copies.Join) }, inPlace},
		"joining with another ticket":       {func(fx *fixture) { fx.order(copies.Join); fx.own().Ticket = "new" }, setAside},
		"beginning an era on another disk":  {func(fx *fixture) { fx.order(copies.Bootstrap); fx.own().Ticket = "new" }, inPlace},
		"beginning the history":             {func(fx *fixture) { fx.order(copies.Bootstrap); fx.record.UUID = "" }, setAside},
		"beginning it as the single copy":   {func(fx *fixture) { fx.order(copies.Bootstrap); grown(fx) }, inPlace},
		"without room":                      {cramped, deleted},
		"without room, beside one":          {func(fx *fixture) { cramped(fx); fx.complete = 1 }, inPlace},
		"without room, in an old view":      {func(fx *fixture) { cramped(fx); fx.store.isCutOff = true }, inPlace},
		"without room, after a forced move": {func(fx *fixture) { cramped(fx); fx.record.ForcedEra = 2 }, setAside},
	} {
		fx := newFixture(t)
		c.change(fx)
		fx.work()

		if got := fx.fate(); got != c.want {
			t.Errorf("%s: got a database that is %s, want %s", name, got, c.want)
		}
	}
}

func TestDatabaseStaysAsideUntilAllAreComplete(t *testing.T) {
	for _, c := range []struct {
		complete  int
		forcedEra uint64
		want      fate
	}{{2, 0, setAside}, {3, 2, setAside}, {3, 1, deleted}} {
		fx := newFixture(t)
		fx.complete, fx.record.ForcedEra, fx.own().Ticket = c.complete, c.forcedEra, ""
		fx.order(copies.Place)
		fx.work()

		fx.running.passwords = fx.passwords()
		fx.must(fx.maintain(t.Context(), fx.own(), &copies.Report{Primary: true, Synced: true, Position: copies.Position{Era: 2}}))
		if got := fx.fate(); got != c.want {
			t.Errorf("%+v: got a database that is %s", c, got)
		}
	}
}

func TestMovedStandbyRunsOnlyUntilItsSuccessorIsInTheView(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(*fixture)
		isRunning bool
	}{
		"before":              {func(*fixture) {}, true},
		"afterwards":          {func(fx *fixture) { fx.own().Away = false }, false},
		"too long":            {func(fx *fixture) { fx.standbyAt = time.Now().Add(-successorTimeout) }, false},
		"after a cold start":  {func(fx *fixture) { fx.record.Era++ }, false},
		"after a forced move": {func(fx *fixture) { fx.record.Solo = true }, false},
	} {
		fx := newFixture(t)
		fx.host.isRunning, fx.standbyAt = true, time.Now()
		fx.moveAway()
		c.change(fx)
		fx.work()

		if fx.host.isRunning != c.isRunning {
			t.Errorf("%s: got that it runs: %v, want %v", name, fx.host.isRunning, c.isRunning)
		}
	}
}

func TestReportVouchesOnlyForAServerThatRanUntilItsOrder(t *testing.T) {
	for _, wasRunning := range []bool{false, true} {
		fx := newFixture(t)
		fx.host.isRunning = wasRunning
		fx.order(copies.Stop)
		fx.work()
		fx.work()

		if got := fx.load().Reports["c"]; got.State != copies.Stopped || got.WasRunning != wasRunning {
			t.Errorf("got %+v, want a stopped member with WasRunning %v", got, wasRunning)
		}
	}
}

func TestJoinerAsksNoDamagedOrNewerDonorAndTheActiveOneLast(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*copies.Report)
		want   []wire.NodeName
	}{
		"intact":  {func(*copies.Report) {}, []wire.NodeName{"b", "a"}},
		"damaged": {func(r *copies.Report) { r.Damage = "a bad page" }, []wire.NodeName{"a"}},
		"newer":   {func(r *copies.Report) { r.Version = "11.8" }, []wire.NodeName{"a"}},
	} {
		fx := newFixture(t)
		standby := fx.reports["b"]
		c.change(&standby)
		fx.reports["b"] = standby
		fx.order(copies.Join)
		fx.work()

		if got := fx.host.started; got == nil || !slices.Equal(got.Donors, c.want) {
			t.Errorf("beside a standby that is %s: got %+v, want the donors %v", name, got, c.want)
		}
	}
}

func TestFailedMemberCountsAsOpenWhileItsServerRuns(t *testing.T) {
	for _, isRunning := range []bool{false, true} {
		fx := newFixture(t)
		fx.host.isRunning = isRunning
		fx.must(os.WriteFile(filepath.Join(string(fx.host.dir), "member.json"), []byte("{"), 0o600))
		fx.publish()
		_, err := fx.step(t.Context(), fx.store.View())

		if got := fx.load().Reports["c"]; err == nil || got.State != copies.Failed || got.Open != isRunning {
			t.Errorf("got %+v and %v, want a failure with Open %v", got, err, isRunning)
		}
	}
}

func TestEmptyAriaLogIsDroppedOnlyWithoutAnotherCopy(t *testing.T) {
	for _, hasOther := range []bool{false, true} {
		fx := newFixture(t)
		log := filepath.Join(string(fx.host.dir), "data", "aria_log.00000001")
		fx.must(os.WriteFile(log, nil, 0o600))
		fx.server.Dir = fx.host.dir
		fx.stored.Row = &wire.PersistentInstance{Members: []wire.StorageMember{{Node: "a", Synced: hasOther}}}

		_, err := fx.readDatabase(t.Context())
		_, missing := os.Stat(log)
		if (err != nil) != hasOther || (missing == nil) != hasOther || (fx.host.dir.Damage() != "") != hasOther {
			t.Errorf("beside another copy: %v; got %v, and %v for the log", hasOther, err, missing)
		}
	}
}
