package localsources

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/test/testkit"
)

// The two nodes have no token in common, and the programs have none at all.
func TestTokensDoNotBreakOrdinaryOperation(t *testing.T) {
	t.Parallel()
	tokens := func(name string) string {
		file := filepath.Join(t.TempDir(), "tokens")
		must(t, os.WriteFile(file, []byte("ada admin the-token-of-node-"+name), 0o600))
		return "FRAMEDB_API_TOKENS_FILE=" + file
	}
	other := newNode(t, "other", nil, tokens("other"))
	home := newNode(t, "home", other, tokens("home"))

	c := home.camera(t, isLocal, small)
	c.writeLocal(direct)
	remote := c.consume(other)
	c.drain(remote)
	must(t, remote.Close())
	_, err := other.db.Client().SyncCluster(patient(t), "home")
	must(t, err)
	found, err := other.db.Client().Findings(patient(t))
	if must(t, err); slices.ContainsFunc(found, func(f wire.Finding) bool { return f.Check == findings.Members }) {
		t.Errorf("got the findings %+v, want the other agent reached", found)
	}

	api, err := client.New(client.Config{Addrs: []string{home.SocketAddr()}, RetryFor: time.Second}) // it discovers the other agent
	must(t, err)
	defer api.Close()
	var consumer *client.Consumer
	testkit.Until(t, "the consumer connects", func() (err error) {
		consumer, err = api.Consume(t.Context(), client.Consume{Sources: []string{string(c.source)}, Group: wire.GroupName(c.source), KeepLast: 1000, ManualAck: true})
		return err
	})
	defer consumer.Close()
	home.Kill()
	if _, err := api.Clusters(patient(t)); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("without its agent, a call gets %v", err)
	}
	brief, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := consumer.Take(brief, 1); errors.Is(err, wire.ErrUnauthorized) {
		t.Errorf("without its agent, the consumer gets %v", err)
	}
	home.start(t)
	c.write(direct)
	c.drain(consumer)
}
