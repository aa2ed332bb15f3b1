package copies

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/sqlconn"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestFormerActiveMemberTakesNoWriteAfterItRejoinsWithoutItsAgent(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.create()
	stop := s.write()

	former, standbys := s.roles()
	before := s.awaitComplete(3)
	own, _ := copies.MemberOn(&before, former.Name)
	servers := former.PIDs("mariadbd")
	signal := func(sig syscall.Signal) {
		for _, pid := range servers {
			agenttest.Must(t, syscall.Kill(pid, sig))
		}
	}

	former.Kill()
	signal(syscall.SIGSTOP)
	s.await("another member has the address", func(p *wire.PersistentInstance) bool { return p.Status.URL != before.Status.URL })
	s.awaitPuts()
	stop()

	// A server that has just woken up still has its old view, but not the new rows.
	signal(syscall.SIGCONT)
	probe := s.connect(own.Address, false)
	defer probe.Close()
	agenttest.Must(t, testkit.Try(patience, func() error {
		rows, err := s.ownRows(own.Address)
		if err != nil {
			return err
		}
		for key := range s.ledger {
			if rows[key] == "" {
				return fmt.Errorf("got no row %s, want all", key)
			}
		}

		_, err = sqlconn.CheckGalera(t.Context(), probe)
		return err
	}))

	client := s.connect(own.Address, true)
	defer client.Close()
	_, err := client.ExecContext(t.Context(), "INSERT INTO data_table VALUES ('late', 'x')")
	if err == nil || !strings.Contains(err.Error(), "1047") {
		t.Errorf("got %v for a write on the former active member, want that it is rejected", err)
	}

	// It can become the active member again.
	former.StartReady()
	s.awaitComplete(3)
	for _, a := range standbys {
		former.AwaitOutput("node drain "+string(a.Name), 0)
	}
	s.await("the first member has the address", func(p *wire.PersistentInstance) bool { return p.Status.URL == before.Status.URL })
	s.write()()
	s.checkMembers(3)
}
