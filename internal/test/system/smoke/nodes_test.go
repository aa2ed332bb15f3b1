package smoke

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// A follower learns of a commit only after the leader has acknowledged it.
func TestNewMappingIsUsableAtEveryAgent(t *testing.T) {
	t.Parallel()
	s := agenttest.NewDeployment(t, 3)
	s.StartReady()
	var clients []*client.Client
	for _, p := range s.Agents {
		clients = append(clients, p.Client())
	}
	ctx := t.Context()
	if _, err := clients[0].CreateCluster(ctx, wire.CreateCluster{Name: "c", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}}, time.Minute); err != nil {
		t.Fatal(err)
	}
	consume := func(at int, source wire.SourceID) error {
		c, err := clients[at].Consume(ctx, client.Consume{Sources: []string{string(source)}})
		if err == nil {
			c.Close()
		}
		return err
	}
	lookUp := func(at int, source wire.SourceID) error {
		_, err := clients[at].Source(ctx, source)
		return err
	}
	ingest := func(at int, source wire.SourceID) error {
		res, err := http.Post(fmt.Sprintf("http://%s/v1/ingest/%s?size=8x8", s.Agents[at].Addr(), source), "application/octet-stream", strings.NewReader("frame"))
		if err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusNotFound {
			err = wire.ErrNotFound
		}
		return err
	}
	for i := range 54 {
		source, at := wire.SourceID(fmt.Sprint("cam-", i)), (i+1+i/3%2)%3
		if _, err := clients[i%3].CreateMapping(ctx, source, wire.CreateMapping{NodeTag: "node-1", Metadata: []byte(`{"groups":true}`)}); err != nil {
			t.Fatal(err)
		}
		if err := []func(int, wire.SourceID) error{consume, lookUp, ingest}[i/18](at, source); err != nil {
			t.Errorf("%s, mapped at n%d and used at n%d: %v", source, i%3+1, at+1, err)
		}
	}

	// The owner of the cluster stays, without a majority.
	row, err := clients[0].Cluster(ctx, "c")
	if err != nil {
		t.Fatal(err)
	}
	alone := 0
	for i, p := range s.Agents {
		if row.Status.Owner == wire.NodeName(fmt.Sprint("n", i+1)) {
			alone = i
		} else {
			p.Kill()
		}
	}
	if err := consume(alone, "cam-0"); err != nil {
		t.Errorf("without a leader: %v", err)
	}
	if err := consume(alone, "unknown"); wire.CodeOf(err) != wire.CodeNotFound {
		t.Errorf("an unknown source without a leader: %v", err)
	}
}
