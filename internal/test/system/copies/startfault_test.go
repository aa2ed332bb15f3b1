//go:build replicated

package copies

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestCopiesSayWhyAMemberDoesNotStart(t *testing.T) {
	s := newSite(t, 3)
	s.create()
	_, standbys := s.roles()
	victim := standbys[0]

	var ports galera.Ports
	text, err := os.ReadFile(filepath.Join(memberDir(victim), "ports.json"))
	agenttest.Must(t, err)
	agenttest.Must(t, json.Unmarshal(text, &ports))

	// Galera cannot open a directory as its cache, and a recovery does not need the cache.
	victim.KillServers()
	cache := filepath.Join(memberDir(victim), "data", "galera.cache")
	agenttest.Must(t, os.Remove(cache))
	agenttest.Must(t, os.Mkdir(cache, 0o700))

	taken := []int{ports.Group, ports.Incremental, ports.Transfer}
	var listeners []net.Listener
	for _, port := range taken {
		listeners = append(listeners, listenAt(t, victim, port))
	}

	victim.StartReady()
	for i, port := range taken {
		s.awaitReason(victim, fmt.Sprintf("port %d at %s is taken by another program", port, victim.Host))
		agenttest.Must(t, listeners[i].Close())
	}
	s.awaitReason(victim, "galera.cache")

	agenttest.Must(t, os.Remove(cache))
	s.awaitComplete(3)
}

// listenAt takes a port of an agent's address, once a killed server has let go of it.
func listenAt(t *testing.T, a *agenttest.Agent, port int) (listener net.Listener) {
	testkit.Eventually(t, func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(a.Host, strconv.Itoa(port)))
		return err
	})
	t.Cleanup(func() { listener.Close() })
	return listener
}

func (s *site) awaitReason(a *agenttest.Agent, words string) {
	s.t.Helper()
	s.await(fmt.Sprintf("the member on %s says %q", a.Name, words), func(p *wire.PersistentInstance) bool {
		return slices.ContainsFunc(p.Members, func(m wire.StorageMember) bool {
			return m.Node == a.Name && strings.Contains(m.Reason, words)
		})
	})
}
