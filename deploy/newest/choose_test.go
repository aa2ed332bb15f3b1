package newest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
)

const created = 7

func stamped(state State, number uint64) Member {
	return Member{State: state, Copy: deploy.Copy{HasKeys: true, Stamp: deploy.Stamp{Created: created, Number: number}}}
}

// clusterOf returns a cluster with backup whose Sentinels name member 0. A member's port is its ordinal.
func clusterOf(members ...Member) Cluster {
	c := Cluster{Name: "c", Backup: true, Record: Record{Created: created, LastMaster: "m0"}}
	for i, m := range members {
		m.ID, m.Addr = wire.FrameDBID(fmt.Sprint("m", i)), wire.Endpoint{Host: "h", Port: i}
		c.Members = append(c.Members, m)
	}
	c.Claims = []deploy.Claim{{Master: c.Members[0].Addr, Epoch: 4}}
	return c
}

func describe(c Choice) string {
	switch {
	case len(c.Stop) > 0:
		return fmt.Sprint("stop ", c.Stop)
	case c.Wait != "":
		return c.Wait
	case c.Promote:
		return fmt.Sprintf("start m%d in epoch %d", c.Claim.Master.Port, c.Claim.Epoch)
	}
	return fmt.Sprintf("follow m%d in epoch %d", c.Claim.Master.Port, c.Claim.Epoch)
}

func TestChooseFindsTheNewestCopy(t *testing.T) {
	empty, absent, unknown := Member{State: Stopped}, Member{State: Absent}, Member{}
	at := func(number uint64) Member { return stamped(Stopped, number) }
	withoutEpoch := at(9)
	withoutEpoch.EpochUnknown = true
	noted := func(number uint64) func(*Cluster) { return func(c *Cluster) { c.Record.Noted = number } }
	forced := func(c *Cluster) { c.Record.Forced, c.Record.Noted = "m1", eraLength }
	torn := func(c *Cluster) {
		c.Members[0].Files = appendonly.State{Torn: true, Changed: time.Unix(100, 0)}
		c.Members[1].Files = appendonly.State{Intact: true, Changed: time.Unix(100, 0)}
	}

	for name, test := range map[string]struct {
		members []Member
		change  func(*Cluster)
		want    string
	}{
		"a master two stamps behind":   {[]Member{at(8), at(10), at(9)}, nil, fmt.Sprint("start m0 in epoch ", 4+epochLead)},
		"a master three stamps behind": {[]Member{at(7), at(9), at(10)}, nil, fmt.Sprint("start m2 in epoch ", 4+epochLead)},
		"an empty master":              {[]Member{empty, at(0)}, nil, fmt.Sprint("start m1 in epoch ", 4+epochLead)},
		"a master without a stamp":     {[]Member{at(0), at(10)}, nil, "start m0"},
		"a stamp without keys":         {[]Member{at(10), at(9)}, func(c *Cluster) { c.Members[0].Copy.HasKeys = false }, "start m0"},
		"another cluster's stamp":      {[]Member{at(1), at(9)}, func(c *Cluster) { c.Members[1].Copy.Stamp.Created++ }, "start m0"},
		"equal stamps, a newer epoch":  {[]Member{empty, at(0), at(0)}, func(c *Cluster) { c.Members[2].Epoch = 4 }, "start m2"},
		"a torn master":                {[]Member{at(10), at(9)}, torn, "start m1"},
		"a torn master, an older copy": {[]Member{at(10), at(7)}, torn, "start m0"},
		"a majority with the master":   {[]Member{at(9), at(9), unknown}, nil, fmt.Sprint("start m0 in epoch ", 4+epochLead)},
		"a majority without it":        {[]Member{absent, at(8), at(9)}, nil, "waits for m0, whose data may be newer; if this lasts, `framedb cluster failover c --to m2 --force`"},
		"a silent member that runs":    {[]Member{at(9), at(9), {Runs: true}}, nil, "waits for m2"},
		"one Sentinel of three":        {[]Member{at(9), withoutEpoch, withoutEpoch}, nil, "waits for m1 and m2"},
		"two Sentinels of three":       {[]Member{at(9), at(9), withoutEpoch}, nil, "start m0"},
		"a single silent Sentinel":     {[]Member{withoutEpoch}, func(c *Cluster) { c.Claims, c.SentinelUnknown = nil, true }, "start m0"},
		"a silent master's laggard":    {[]Member{unknown, at(10), stamped(Replica, 7)}, nil, "waits until the master m0 answers"},
		"a majority that was given up": {[]Member{at(9), at(9), absent}, func(c *Cluster) { c.Record.Noted, c.Record.LastMaster = eraLength, "m2" }, "waits for m2"},
		"a minority":                   {[]Member{at(9), absent, unknown}, nil, "waits for m1 and m2"},
		"half of the members":          {[]Member{at(9), absent}, nil, "waits for m1"},
		"a majority below the note":    {[]Member{at(9), at(9), absent}, noted(12), "waits for m2"},
		"all below the note":           {[]Member{at(9), at(9), at(9)}, noted(12), "start m0"},
		"an empty member comes first":  {[]Member{empty, absent, absent}, nil, "waits for m1 and m2"},
		"a new cluster":                {[]Member{empty, absent}, func(c *Cluster) { c.Record.LastMaster, c.Claims = "", nil }, "start m0 in epoch 0"},
		"no backup":                    {[]Member{empty, absent, absent}, func(c *Cluster) { c.Backup = false }, "start m0 in epoch 4"},
		"a running replica":            {[]Member{at(10), stamped(Replica, 8)}, nil, "waits for Sentinel to promote"},
		"an outdated replica":          {[]Member{at(10), at(10), stamped(Replica, 7)}, nil, "stop [m2]"},
		"an outdated master":           {[]Member{stamped(Master, 7), at(10)}, nil, "stop [m0]"},
		"a replica that catches up":    {[]Member{stamped(Master, 10), at(10), stamped(Replica, 1)}, nil, "follow m0"},
		"a master below the note":      {[]Member{stamped(Master, 7), empty, absent}, noted(10), "waits for m2"},
		"a copy that was given up":     {[]Member{stamped(Master, 7), at(10)}, noted(eraLength), "follow m0"},
		"a forced choice":              {[]Member{absent, empty, at(10)}, forced, fmt.Sprint("start m1 in epoch ", 4+epochLead)},
		"force beside a replica":       {[]Member{absent, at(1), stamped(Replica, 9)}, forced, "stop [m2]"},
		"force beside a master":        {[]Member{stamped(Master, 9), at(1)}, forced, "follow m0"},
	} {
		c := clusterOf(test.members...)
		if test.change != nil {
			test.change(&c)
		}
		if got := describe(Choose(c)); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func checkChoice(t *testing.T, c Cluster, want string) {
	t.Helper()
	if got := describe(Choose(c)); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestChooseStopsNoReplicaForAForcedMemberThatIsMissing(t *testing.T) {
	c := clusterOf(stamped(Stopped, 9), Member{State: Absent}, stamped(Replica, 9))
	c.Record.Forced, c.Record.Noted = "m1", eraLength

	checkChoice(t, c, "waits for Sentinel to promote")
}

func TestChooseWaitsForASilentSentinelIfNoOtherNamesAMaster(t *testing.T) {
	c := clusterOf(stamped(Stopped, 9), stamped(Stopped, 9), stamped(Stopped, 9))
	c.Claims, c.SentinelUnknown = nil, true

	checkChoice(t, c, "no Sentinel of the cluster could be asked")
}

func TestChooseOutbidsASilentSentinel(t *testing.T) {
	c := clusterOf(stamped(Stopped, 7), stamped(Stopped, 10), stamped(Stopped, 9))
	c.Backup, c.SentinelUnknown = false, true

	checkChoice(t, c, fmt.Sprint("start m1 in epoch ", 4+epochLead))
}

func TestChooseFollowsAMasterBelowTheNoteOnceAllAreBack(t *testing.T) {
	c := clusterOf(stamped(Master, 7), stamped(Stopped, 7), stamped(Stopped, 7))
	c.Record.Noted = 10

	checkChoice(t, c, "follow m0")
}

func TestChooseDoesNotTreatAClusterWithASilentMemberAsNew(t *testing.T) {
	c := clusterOf(Member{State: Stopped}, Member{State: Unknown})
	c.Record.LastMaster, c.Claims = "", nil

	checkChoice(t, c, "waits for m1")
}

func TestChooseAdvisesForceOnlyWhereTheOwnerAcceptsIt(t *testing.T) {
	stopped, absent := stamped(Stopped, 7), Member{State: Absent}
	namesLast := func(c *Cluster) { c.Claims[0].Master, c.Record.Noted = c.Members[2].Addr, 10 }
	disagrees := func(c *Cluster) { c.Claims = append(c.Claims, deploy.Claim{Master: c.Members[1].Addr, Epoch: 4}) }

	for name, test := range map[string]struct {
		members []Member
		change  func(*Cluster)
		want    string // the end of the reason
	}{
		"a master that is loading": {[]Member{{Runs: true, Loading: true}, stopped}, func(*Cluster) {}, "waits for m0, which is loading its data"},
		"a master below the note":  {[]Member{stamped(Replica, 7), absent, stamped(Master, 7)}, namesLast, "keeps only the data of m2"},
		"a master of one Sentinel": {[]Member{stamped(Master, 7), stopped}, disagrees, "waits until they agree"},
	} {
		c := clusterOf(test.members...)
		test.change(&c)
		if got := Choose(c).Wait; !strings.HasSuffix(got, test.want) {
			t.Errorf("%s: got %q, want the end %q", name, got, test.want)
		}
	}
}
