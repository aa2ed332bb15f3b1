package intake

import (
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/groupstore"
	"github.com/framedb/framedb/internal/testkit/redistest"
)

// pacedDrain asks a recorderPace as a drain with batches of 64 does, on a clock of its own.
type pacedDrain struct {
	pace *recorderPace
	now  time.Time
}

func newPacedDrain() *pacedDrain {
	return &pacedDrain{pace: (&destinations{}).newPace(), now: time.Now()}
}

// wait returns how long the drain waits for a recorder that stays as it is, up to limit.
func (d *pacedDrain) wait(recorder groupstore.GroupSource, limit time.Duration) time.Duration {
	recorder.Source = "gate"
	start := d.now
	for d.now.Sub(start) < limit && d.pace.shouldWait(&recorder, 936, d.now) {
		d.now = d.now.Add(pacePoll)
	}

	return d.now.Sub(start)
}

func TestDrainWaitsOnlyForARecorderThatWorks(t *testing.T) {
	drain := newPacedDrain()
	for _, step := range []struct {
		name     string
		recorder groupstore.GroupSource
		want     time.Duration
	}{
		{"it keeps up", groupstore.GroupSource{Waiting: recorderLead, Pending: 32}, 0},
		{"it stalls", groupstore.GroupSource{Waiting: 200}, shortPatience},
		{"it has worked, and stalls again", groupstore.GroupSource{Waiting: 200, Acknowledged: 32}, shortPatience},
		{"there is still room", groupstore.GroupSource{Waiting: 904, Pending: 32, Acknowledged: 32}, 0},
		{"its pending frames take the room", groupstore.GroupSource{Waiting: 905, Pending: 32, Acknowledged: 32}, longPatience - shortPatience},
		{"a dead recorder delays only once", groupstore.GroupSource{Waiting: 1000, Acknowledged: 32}, 0},
		{"it has come back", groupstore.GroupSource{Waiting: 968, Acknowledged: 64}, longPatience},
	} {
		if got := drain.wait(step.recorder, time.Hour); got != step.want {
			t.Errorf("%s: the drain waits for %v, want %v", step.name, got, step.want)
		}
	}
}

func TestDrainDoesNotBlameTheRecorderForAnOutage(t *testing.T) {
	drain, full := newPacedDrain(), groupstore.GroupSource{Waiting: 990}
	drain.wait(full, time.Second)
	drain.now = drain.now.Add(time.Hour)

	// The outage may have ended the cluster's owner, whose successor needs nearly a minute.
	if got := drain.wait(full, time.Hour); got <= time.Minute {
		t.Errorf("after the outage, the drain waits for only %v", got)
	}
}

func TestDrainWaitsWhileTheRecordersRoomIsUnknown(t *testing.T) {
	t.Parallel()
	servers := redistest.StartCluster(t, 1)
	await := func(retryFor time.Duration) error {
		cluster := frames.New(frames.Config{Password: redistest.Password, RetryFor: retryFor}, "c1", servers.Members("c1"))
		defer cluster.Close()
		to := &clusterDestination{cluster: cluster, pace: (&destinations{}).newPace()}
		return to.AwaitRecorder(t.Context(), "gate", 64)
	}

	if err := await(time.Minute); err != nil {
		t.Errorf("without a recorder's group: %v", err)
	}

	if err := servers.Servers[0].Client().Do(t.Context(), "ACL", "SETUSER", "default", "-smembers").Err(); err != nil {
		t.Fatal(err)
	}
	if err := await(time.Minute); err != nil {
		t.Errorf("with a cluster that refuses only the question: %v", err)
	}

	servers.Servers[0].Kill()
	if err := await(100 * time.Millisecond); !errors.Is(err, wire.ErrUnavailable) {
		t.Errorf("with a cluster that is down: got %v, want ErrUnavailable", err)
	}
}
