package groupstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestForwardWaitsForAReplica(t *testing.T) {
	t.Parallel()
	servers := redistest.StartCluster(t, 3)
	master, replica := servers.Servers[0].Client(), servers.Servers[1].Client()
	client := frames.New(frames.Config{Password: redistest.Password, RetryFor: time.Minute}, "c1", servers.Members("c1"))
	t.Cleanup(func() { must(t, client.Close()) })

	c := &cluster{Store: groupstore.On((*redismaster.Client)(client)), frames: client}
	stage, _ := withStage(t, c)
	write(t, c, source, 1, 2)
	marks := wantTaken(t, c, stage, 1, 2)
	must(t, servers.Servers[2].Client().Do(t.Context(), "CLIENT", "PAUSE", 600_000, "WRITE").Err())

	for _, step := range []struct {
		name  string
		frame int
		data  []wire.NamedData
	}{
		{"meta", 1, nil},
		{"named data", 2, []wire.NamedData{{Name: "text", Length: 2, Bytes: []byte("ok")}}},
		{"a repetition", 2, nil},
	} {
		must(t, replica.Do(t.Context(), "CLIENT", "PAUSE", 600_000, "WRITE").Err())
		ended := make(chan error, 1)
		go func() {
			f := groupstore.Forwarding{Mark: marks[step.frame-1], To: stageSource, Index: stageIndex, Data: step.data}
			ended <- c.Forward(t.Context(), stage, f)
		}()

		testkit.Until(t, "the forward waits or ends", testkit.Holds(func() bool {
			return len(ended) > 0 || strings.Contains(master.Info(t.Context(), "clients").Val(), "\nblocked_clients:1\r")
		}))
		if len(ended) > 0 {
			t.Fatalf("%s: got %v while no replica has the result, want the forward to wait", step.name, <-ended)
		}

		must(t, replica.ClientUnpause(t.Context()).Err())
		must(t, <-ended)
		if err := replica.Get(t.Context(), keyOf(stageSource, step.frame).Count()).Err(); err != nil {
			t.Errorf("%s: got %v from the replica, want the forwarded frame", step.name, err)
		}
	}
}
