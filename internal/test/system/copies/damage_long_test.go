//go:build replicated

package copies

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestCopiesHealAMemberThatLosesAVoteOrCannotStart(t *testing.T) {
	const name = "a-name-on-a-bad-page"
	s := newSite(t, 3)
	s.create()
	store := s.open()
	put := func(value string) {
		_, err := store.Put(t.Context(), name, strings.NewReader(value), objects.PutOptions{})
		agenttest.Must(t, err)
		s.ledger[name] = value
	}
	put("first")

	// After a full copy, the page is on the disk and not in memory. The standby meets it when it applies a write.
	active, standbys := s.roles()
	active.Framedb(fmt.Sprintf("storage move %s --from %s --to %[2]s --wait 5m", instance, standbys[0].Name), 0)
	s.flipBit(standbys[0], "framedb_objects", name)
	put("second")
	s.awaitHealed("framedb_objects", name)
	s.checkMembers(3)

	// Only the empty log of Aria needs a new copy.
	for i, file := range []string{"tc.log", "aria_log.00000001"} {
		standbys[i].KillServers()
		s.awaitComplete(2)
		agenttest.Must(t, os.WriteFile(filepath.Join(memberDir(standbys[i]), "data", file), nil, 0o600))
		standbys[i].StartReady()
		s.awaitComplete(3)
	}
	s.checkMembers(3)
}

func TestCopiesGrowAlthoughTheFirstNewMemberDies(t *testing.T) {
	s := newSite(t, 3)
	s.StartReady()
	s.Agents[0].Framedb("storage create "+instance+" --node-tag site --wait 5m", 0, "1/1")
	s.write()()
	s.Agents[0].Framedb("storage update "+instance+" --copies 3 --wait 0s", 5, "the work continues")

	var victim *agenttest.Agent
	agenttest.Must(t, testkit.TryEvery(5*time.Millisecond, patience, testkit.Holds(func() bool {
		for _, a := range s.Agents {
			if _, err := os.Stat(filepath.Join(memberDir(a), "data.incoming")); err == nil {
				victim = a
			}
		}
		return victim != nil
	})))
	victim.KillServers()

	s.awaitComplete(2)
	s.write()()
	s.checkMembers(2)
}

func TestCopiesServeFromADamagedMemberThatNoOtherCanJoin(t *testing.T) {
	const name = "a-name-on-a-bad-page"
	s := newSite(t, 3)
	s.create()
	s.write()()
	s.checkMembers(3)

	active, standbys := s.roles()
	p := s.awaitComplete(3)
	db := s.connect(strings.TrimPrefix(p.Status.URL, "mysql://"), true)
	for _, statement := range []string{"CREATE TABLE own (k VARCHAR(50) PRIMARY KEY)", "INSERT INTO own VALUES ('" + name + "')"} {
		_, err := db.ExecContext(t.Context(), statement)
		agenttest.Must(t, err)
	}
	db.Close()

	// After an orderly stop, the page is on the disk, and no recovery writes it again.
	for _, a := range s.Agents {
		a.Kill()
	}
	for _, a := range append(standbys, active) {
		for _, pid := range a.PIDs("mariadbd") {
			agenttest.Must(t, syscall.Kill(pid, syscall.SIGTERM))
		}
		testkit.Until(t, "the server has ended", testkit.Holds(func() bool { return len(a.PIDs("mariadbd")) == 0 }))
	}
	s.flipBit(active, "own", name)
	agenttest.Must(t, os.Truncate(filepath.Join(memberDir(active), "data", "aria_log.00000001"), 0))
	for _, a := range standbys {
		agenttest.Must(t, os.RemoveAll(filepath.Join(memberDir(a), "data")))
	}

	s.startAgents(s.Agents...)
	s.write()()
	s.checkObjects(active)
	active.AwaitStatus(6, "its database is damaged", "it has the only copy")
}
