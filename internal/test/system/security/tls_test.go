package security

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
)

// tlsDeployment is a deployment of three agents that migrates to TLS.
type tlsDeployment struct{ *agenttest.Deployment }

// awaitAccepts waits until the agent at addr accepts a change. It tries no other agent.
func (s tlsDeployment) awaitAccepts(addr, ca, label string) {
	s.T.Helper()
	c, err := client.New(client.Config{Addrs: []string{addr}, AddrsOnly: true, CAFile: ca, RetryFor: -1})
	if err != nil {
		s.T.Fatal(err)
	}
	defer c.Close()
	testkit.Eventually(s.T, func() error {
		ctx, cancel := context.WithTimeout(s.T.Context(), 10*time.Second)
		defer cancel()
		_, err := c.LabelNode(ctx, "n1", wire.NodeTag(label))
		return err
	})
}

// The deployment stays connected and accepts changes while its agents migrate to TLS.
// Afterwards they refuse plaintext.
func TestAgentsMigrateToTLS(t *testing.T) {
	t.Parallel()
	authority := certstest.New(t)
	s := tlsDeployment{agenttest.NewDeployment(t, 3)}
	ca := authority.File(t.TempDir())
	var tls [3][]string
	for i := range s.Agents {
		files := authority.Agent(t.TempDir())
		tls[i] = agenttest.TLSEnv(files)
	}
	s.StartReady()
	s.awaitAccepts(s.Agents[0].Addr(), "", "plain")
	for i, p := range s.Agents {
		p.MustStop()
		p.Env = append(tls[i], "FRAMEDB_TLS_OPTIONAL=true")
		p.StartReady()
		s.awaitAccepts(p.Addr(), ca, fmt.Sprintf("optional-%d", i))
		s.awaitAccepts("http://"+p.Addr(), "", fmt.Sprintf("plain-%d", i))
		s.awaitAccepts(s.Agents[2].Addr(), map[bool]string{true: ca}[i == 2], fmt.Sprintf("last-%d", i))
	}
	for i, p := range s.Agents {
		p.MustStop()
		p.Env = tls[i]
		p.StartReady()
		s.awaitAccepts(p.Addr(), ca, fmt.Sprintf("tls-%d", i))
	}
	s.synchronizes(ca)
	s.checkRefuses(ca)
	s.checkDiscoversTLS(ca)
}

// checkDiscoversTLS checks that a client that started on the unix socket uses TLS for the other
// agents.
func (s tlsDeployment) checkDiscoversTLS(ca string) {
	s.T.Helper()
	p := s.Agents[2]
	c, err := client.New(client.Config{Addrs: []string{p.SocketAddr()}, CAFile: ca})
	if err != nil {
		s.T.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Status(s.T.Context()); err != nil {
		s.T.Fatal(err)
	}
	p.MustStop()
	if now, err := c.Status(s.T.Context()); err != nil || now.Node == "n3" {
		s.T.Errorf("the others are not asked: %v, %s", err, now.Node)
	}
}

// synchronizes makes one agent call the others.
func (s tlsDeployment) synchronizes(ca string) {
	s.T.Helper()
	dial, err := certs.DialTLS(ca, time.Minute, slog.New(slog.DiscardHandler))
	if err != nil {
		s.T.Fatal(err)
	}
	httpClient := http.Client{Transport: &http.Transport{DialTLSContext: dial, DisableKeepAlives: true}}
	testkit.Eventually(s.T, func() error {
		res, err := httpClient.Post("https://"+s.Agents[0].Addr()+"/v1/sync", "application/json", strings.NewReader(`{"adopt": false}`))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		if b, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusOK {
			return fmt.Errorf("an agent does not reach the others' API: %s %s", res.Status, b)
		}
		return nil
	})
}

func (s tlsDeployment) checkRefuses(ca string) {
	s.T.Helper()
	addr := s.Agents[0].Addr()
	res, err := http.Get("http://" + addr + "/v1/status")
	if err != nil {
		s.T.Fatal(err)
	}
	defer res.Body.Close()
	if b, _ := io.ReadAll(res.Body); res.StatusCode != http.StatusBadRequest || !strings.Contains(string(b), "https://") {
		s.T.Errorf("without TLS: %s %s", res.Status, b)
	}
	stranger := certstest.New(s.T)
	c, err := client.New(client.Config{Addrs: []string{addr}, CAFile: stranger.File(s.T.TempDir()), RetryFor: -1})
	if err != nil {
		s.T.Fatal(err)
	}
	defer c.Close()
	if err := c.Ping(s.T.Context()); err == nil || !strings.Contains(err.Error(), "certificate") {
		s.T.Errorf("a client that trusts another authority: %v", err)
	}
}

func TestTLSCertificateOfAnotherAuthorityIsRefused(t *testing.T) {
	t.Parallel()
	files := certstest.New(t).Agent(t.TempDir())
	p := agenttest.New(t)
	p.Env = []string{"FRAMEDB_TLS_CERT_FILE=" + files.Cert, "FRAMEDB_TLS_KEY_FILE=" + files.Key,
		"FRAMEDB_TLS_CA_FILE=" + certstest.New(t).File(t.TempDir())}
	if reported := p.RunFailing(); !strings.Contains(reported, "tls_cert_file") || !strings.Contains(reported, "unknown authority") {
		t.Errorf("the agent says %s", reported)
	}
}

func TestAgentRunsWithIssuedCertificates(t *testing.T) {
	t.Parallel()
	p, dir := agenttest.New(t), t.TempDir()
	framedb := func(args ...string) ([]byte, error) {
		return p.Command(t.Context(), p.Binary, args...).CombinedOutput()
	}

	// The second run has to keep the authority.
	for _, args := range [][]string{{p.Host, "--days", "1"}, {"b.example"}} {
		if out, err := framedb(append([]string{"certs", "--dir", dir}, args...)...); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}

	own := filepath.Join(dir, p.Host)
	p.Env = agenttest.TLSEnv(certs.Files{Cert: own + ".crt", Key: own + ".key", CA: filepath.Join(dir, "ca.crt")})
	p.StartReady()
	p.AwaitStatus(6, "the certificate of agent", " expires at ")

	if out, err := framedb("doctor", "--addr", "https://"+p.Addr()); err == nil || !strings.Contains(string(out), "FRAMEDB_CACERT") {
		t.Errorf("got %v and %s, want a problem that names FRAMEDB_CACERT", err, out)
	}
}
