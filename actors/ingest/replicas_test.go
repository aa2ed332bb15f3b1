package ingest

import (
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestDefaultLevelKeepsAFrameUntilAReplicaHasIt(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, func(c *Config) { c.ReplicaTimeout, c.SpillAfter = 20*time.Millisecond, time.Hour })
	servers := redistest.StartCluster(t, 3)
	c := frames.New(frames.Config{Password: redistest.Password}, "c3", servers.Members("c3"))
	t.Cleanup(func() { c.Close() })
	fx.routes.set(source, Settings{}, Target{Name: OfTag("rack-2"), NodeTag: "rack-2", Replicas: 2, Destination: NewMemory(c)})

	for _, replica := range servers.Servers[1:] {
		if err := replica.Client().Do(t.Context(), "CLIENT", "PAUSE", 600_000, "WRITE").Err(); err != nil {
			t.Fatal(err)
		}
	}
	if got := fx.take(master, frame(source, 1))[0].Level; got != master {
		t.Errorf("got the level %v for a writer that waits for no replica, want %v", got, master)
	}
	if got := fx.take(ingest.Level{}, frame(source, 2))[0].Level.Promise; got != ingest.Durable {
		t.Fatalf("got the level %v without replicas, want the frame in the spool", got)
	}

	replica := servers.Servers[1].Client()
	if err := replica.ClientUnpause(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	fx.spoolingEnds()
	if err := replica.Get(t.Context(), frame(source, 2).Key.Count()).Err(); err != nil {
		t.Errorf("the frame has left the spool, and the replica lacks it: %v", err)
	}
}
