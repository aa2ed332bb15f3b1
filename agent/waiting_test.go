package agent

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/internal/testkit/certstest"
)

func tlsEnv(f certs.Files) []string {
	return []string{"FRAMEDB_TLS_CERT_FILE=" + f.Cert, "FRAMEDB_TLS_KEY_FILE=" + f.Key, "FRAMEDB_TLS_CA_FILE=" + f.CA}
}

func TestWaitingAgentReportsReason(t *testing.T) {
	t.Parallel()
	key := func(letter string) []string {
		return []string{"FRAMEDB_GOSSIP_KEY_FILE=" + secretFile(t, base64.StdEncoding.EncodeToString([]byte(strings.Repeat(letter, 32))))}
	}
	ownAuthority := func() []string { return tlsEnv(certstest.New(t).Agent(t.TempDir())) }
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
			s := newThreeAgents(t)
			s.start(0, c.env[0]...)
			s.start(1, c.env[1]...)
			for i, p := range s.procs[:2] {
				p.waitForFinding(p.socketAddr(), c.want[i], "the agent runs")
				eventually(t, func() error { return containsAll(p.log(), c.want[i]) })
			}
		})
	}
	t.Run("no join", func(t *testing.T) {
		t.Parallel()
		p := newProc(t)
		p.start("--expect", "3")
		p.waitForFinding(p.socketAddr(), "join is not set")
	})
}
