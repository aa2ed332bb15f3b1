package nodes

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/certstest"
	"github.com/framedb/framedb/internal/testkit/polltest"
)

func TestWaitingAgentReportsReason(t *testing.T) {
	t.Parallel()
	key := func(letter string) []string {
		return []string{"FRAMEDB_GOSSIP_KEY_FILE=" + agenttest.File(t, base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))))}
	}
	ownAuthority := func() []string { return agenttest.TLSEnv(certstest.New(t).Agent(t.TempDir())) }
	for _, c := range []struct {
		name string
		env  [2][]string
		want [2]string
	}{
		{"too few", [2][]string{}, [2]string{"expect is 3, but it sees only itself and n2", "itself and n1"}},
		{"gossip keys", [2][]string{key("a"), key("b")}, [2]string{"the other agent has another gossip key", "gossip_key_file"}},
		{"authorities", [2][]string{ownAuthority(), ownAuthority()}, [2]string{"another authority", "tls_ca_file"}},
		{"TLS on one side", [2][]string{ownAuthority(), nil}, [2]string{"only one side uses TLS", "it requires TLS"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := agenttest.NewDeployment(t, 3)
			for i, p := range s.Agents[:2] {
				p.Env = c.env[i]
				agenttest.Must(t, p.Start())
			}
			for i, p := range s.Agents[:2] {
				waitForFinding(p, p.SocketAddr(), c.want[i], "the agent runs")
				polltest.Eventually(t, func() error { return agenttest.ContainsAll(p.Log.All(), c.want[i]) })
			}
		})
	}
	t.Run("no join", func(t *testing.T) {
		t.Parallel()
		p := agenttest.New(t)
		agenttest.Must(t, p.Start("--expect", "3"))
		waitForFinding(p, p.SocketAddr(), "join is not set")
	})
}
