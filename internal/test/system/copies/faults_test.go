//go:build replicated

package copies

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestCopiesSurviveARecoveryOfRaftFromAnOldLog(t *testing.T) {
	s := newSite(t, 3)
	s.create()
	s.write()()
	first, _ := s.roles()

	saved := t.TempDir()
	for _, a := range s.Agents {
		a.KillServers()
		agenttest.Must(t, os.CopyFS(filepath.Join(saved, string(a.Name)), os.DirFS(filepath.Join(a.Dir, "raft"))))
	}

	// The old log lacks an era, and that the first active member has missed puts.
	s.startAgents(s.Agents...)
	s.write()()
	s.awaitComplete(3)
	first.KillServers()
	s.write()()
	writer, _ := s.roles()

	recovery := []string{"raft", "recover", "--lost"}
	for _, a := range s.Agents {
		if a.Running() {
			a.KillServers()
		}
		recovery = append(recovery, "--voter", string(a.Name)+"="+a.Raft())
	}
	for _, a := range s.Agents {
		dir := filepath.Join(a.Dir, "raft")
		agenttest.Must(t, errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(filepath.Join(saved, string(a.Name))))))
		_, err := agenttest.Output(a.Command(t.Context(), agenttest.Binary(), slices.Concat(recovery, []string{"--data-dir", a.Dir})...))
		agenttest.Must(t, err)
	}

	s.startAgents(slices.DeleteFunc(slices.Clone(s.Agents), func(a *agenttest.Agent) bool { return a == writer })...)
	s.await("it waits for the third", func(p *wire.PersistentInstance) bool {
		return strings.Contains(p.Status.AddressReason, "on "+string(writer.Name)+", because any may have the last writes")
	})

	s.startAgents(writer)
	s.write()()
	s.checkMembers(3)
}

func TestCopiesRefusePutsOnlyOnceASecondDiskOrADatabaseIsFull(t *testing.T) {
	s := newSite(t, 3)
	for _, a := range s.Agents {
		a.Env = append(a.Env, "FRAMEDB_STORAGE_MIN_FREE=1GiB")
	}
	s.mountDisks()
	s.create()
	store := s.open()

	active, standbys := s.roles()
	full := standbys[0]
	leave := func(a *agenttest.Agent, mebibytes int64) (undo func()) {
		space, err := freespace.Of(a.Dir)
		agenttest.Must(t, err)

		filler := filepath.Join(a.Dir, fmt.Sprint("filler-", mebibytes))
		agenttest.Must(t, exec.Command("fallocate", "--length", fmt.Sprint(space.Free-mebibytes<<20), filler).Run())
		return func() { agenttest.Must(t, os.Remove(filler)) }
	}

	// A small put may still fill the pages that the tables have.
	put := func() error {
		_, err := store.Put(t.Context(), "large", strings.NewReader(strings.Repeat("x", 8<<20)), objects.PutOptions{})
		return err
	}
	wantRefusal := func() {
		t.Helper()
		active.AwaitStatus(6, "refuses puts: the disk")
		if err := put(); !errors.Is(err, wire.ErrDiskFull) {
			t.Errorf("got %v, want ErrDiskFull", err)
		}
	}
	awaitWarning := func() { active.AwaitStatus(6, "will soon refuse puts: the disk of node "+string(full.Name)+" is full") }

	undoFirst := leave(full, 900)
	awaitWarning()
	active.Framedb(fmt.Sprintf("storage move %s --from %s --to %[2]s", instance, full.Name), 4, "lacks the room")

	undo := leave(standbys[1], 900)
	wantRefusal()
	undo()
	awaitWarning()

	undo = leave(full, 400)
	wantRefusal()
	undo()
	awaitWarning()

	agenttest.Must(t, put())
	undoFirst()
	s.write()()
	s.checkMembers(3)
}

func TestCopiesLeaveAnActiveMemberThatIsCutOff(t *testing.T) {
	lab := agenttest.NewLab(t, 3)
	s := &site{Deployment: lab.Deployment(), t: t, password: agenttest.Password, ledger: map[objects.Key]string{}}
	s.dial = func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		entered := agenttest.InNamespace(lab.Namespace(1), func() { conn, err = new(net.Dialer).DialContext(ctx, network, address) })
		return conn, errors.Join(entered, err)
	}
	for _, a := range s.Agents {
		a.Env = []string{"FRAMEDB_NODE_TAG=site"}
	}
	s.create()

	for _, cut := range []func(int, bool){lab.Cut, lab.BlockOutgoing} {
		active, standbys := s.roles()
		agenttest.Must(t, s.putThrough(active))

		server := slices.Index(s.Agents, active) + 1
		cut(server, true)
		if err := s.putThrough(active); err == nil {
			t.Error("got a put on the side that is cut off, want a failure")
		}
		agenttest.Must(t, testkit.TryEvery(time.Second, patience, func() error { return s.putThrough(standbys[0]) }))

		cut(server, false)
		agenttest.Must(t, testkit.TryEvery(time.Second, patience, func() error { return s.putThrough(active) }))
		s.awaitComplete(3)
		s.checkMembers(3)
	}
}

// putThrough is like put, by the REST API of an agent.
func (s *site) putThrough(a *agenttest.Agent) error {
	s.puts++
	key := fmt.Sprint("key-", s.puts)

	response, body, err := a.Request(http.MethodPut, "/v1/framedbs/"+instance+"/objects/"+key, nil, strings.NewReader(key))
	if err != nil {
		return err
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s", response.Status, body)
	}

	s.ledger[objects.Key(key)] = key
	return nil
}
