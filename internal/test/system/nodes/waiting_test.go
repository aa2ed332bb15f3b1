package nodes

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestWaitingAgentReportsReason(t *testing.T) {
	t.Parallel()
	secret := func(letter string) []string {
		return []string{"FRAMEDB_SECRET_FILE=" + agenttest.File(t, strings.Repeat(letter, 32))}
	}
	for _, c := range []struct {
		name string
		env  [2][]string
		want [2]string
	}{
		{"too few", [2][]string{}, [2]string{"expect is 3, but it sees only itself and n2", "itself and n1"}},
		{"secrets", [2][]string{secret("a"), secret("b")}, [2]string{"because the other agent has another secret", "the same secret_file"}},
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
				testkit.Eventually(t, func() error { return agenttest.ContainsAll(p.Log.All(), c.want[i]) })
			}
		})
	}
	t.Run("no join", func(t *testing.T) {
		t.Parallel()
		p := agenttest.New(t, secret("a")...)
		agenttest.Must(t, p.Start("--expect", "3"))
		waitForFinding(p, p.SocketAddr(), "join is not set")
	})
}
