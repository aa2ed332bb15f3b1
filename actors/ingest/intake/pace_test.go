package intake

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/persistent/recorded"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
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
		{"its group has begun again", groupstore.GroupSource{}, 0},
		{"it stalls at the same count", groupstore.GroupSource{Waiting: 968, Acknowledged: 64}, longPatience},
	} {
		if got := drain.wait(step.recorder, time.Hour); got != step.want {
			t.Errorf("%s: the drain waits for %v, want %v", step.name, got, step.want)
		}
	}
}

func TestDrainDoesNotWaitForMoreRoomThanAnEmptyGroupHas(t *testing.T) {
	drain := newPacedDrain()
	if drain.pace.shouldWait(&groupstore.GroupSource{Source: "gate"}, -1, drain.now) {
		t.Error("the drain waits")
	}
}

func TestDrainIsPacedOnlyForARecordingThroughAGroup(t *testing.T) {
	fx := newFixture(t)
	fx.do(state.CreateStorage{ID: "archive", Spec: wire.StorageSpec{NodeTag: "t1"}})
	to := &clusterDestination{pace: fx.destinations.newPace()}
	if to.IsRecorded("cam") {
		t.Error("a source without settings counts as recorded")
	}

	record := &wire.IngestRecord{Instance: "archive"}
	for _, c := range []struct {
		name string
		spec wire.IngestionSpec
		want bool
	}{
		{"no recording", wire.IngestionSpec{BatchFrames: 8}, false},
		{"frames", wire.IngestionSpec{Record: record}, true},
	} {
		fx.do(state.PutIngestion{Source: "cam", Spec: c.spec})
		if got := to.IsRecorded("cam"); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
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

func TestDrainLearnsOfAStallLongBeforeItGivesUp(t *testing.T) {
	t.Parallel()
	cluster := frames.New(frames.Config{Password: redistest.Password, RetryFor: testkit.PollTimeout}, "c1", redistest.StartCluster(t, 1).Members("c1"))
	defer cluster.Close()
	to := &clusterDestination{cluster: cluster, pace: (&destinations{}).newPace()}
	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()

	// The recorder takes nothing, and its group has room for two more frames.
	recorder := groupstore.Consumer{Group: recorded.Group("gate"), ID: "recorder"}
	join := groupstore.Join{Consumer: recorder, KeepLast: 3, For: time.Hour, Info: []byte("{}"), Sources: []wire.SourceID{"gate"}}
	if _, err := clusterpool.Groups(cluster).JoinGroup(ctx, join); err != nil {
		t.Fatal(err)
	}
	frame := framewrite.Write{Key: wire.NewFrameKey("gate", 0, 1, 1), Sizes: []framewrite.Size{{Name: "8x8", Data: []byte("data")}}, Count: 1, Announce: true}
	if _, err := framewrite.Store(ctx, (*redismaster.Client)(cluster), []framewrite.Write{frame}, framewrite.Options{}); err != nil {
		t.Fatal(err)
	}

	if err := to.AwaitRecorder(ctx, "gate", 2); err != nil {
		t.Errorf("for frames that fit: got %v, want nil", err)
	}
	if err := to.AwaitRecorder(ctx, "gate", 3); !errors.Is(err, wire.ErrOverloaded) {
		t.Errorf("for one frame more: got %v, want ErrOverloaded", err)
	}
	if got := to.pace.progress["gate"].stalled; got < shortPatience {
		t.Errorf("a stall is reported after %v, want %v", got, shortPatience)
	}

	cancel()
	if err := to.AwaitRecorder(ctx, "gate", 2); !errors.Is(err, context.Canceled) {
		t.Errorf("at a shutdown: got %v, want context.Canceled", err)
	}
}
