package fleet

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/certstest"
	"github.com/framedb/framedb/internal/test/testkit/clocktest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const twoDays = 48 * time.Hour

// startCameraWithClock starts a leader, and the node n2 with a clock of its own and the camera gate.
func startCameraWithClock(t *testing.T, env ...string) (leader, wrong *agenttest.Agent, clock *clocktest.Clock) {
	url := videotest.NewCamera(t, videotest.Spec{Frames: 10 * fps, FPS: fps}, "").URL()
	d := agenttest.NewDeployment(t, 1, append(env, "FRAMEDB_MAX_VOTERS=1", "FRAMEDB_NODE_TAG=site")...)
	clock = clocktest.New(t)
	leader, wrong = d.Agents[0], d.Add("n2", clock.Env...)
	leader.ViaSocket, wrong.ViaSocket = true, true
	d.StartReady()

	leader.Framedb("cluster create c --each-node --node-tag site", 0)
	addLocalCamera(leader, "gate", "n2", url)
	awaitPicture(leader, "gate", "n2")
	return leader, wrong, clock
}

// The clock of the agent and of its Redis jumps. A consumer on another node stays connected.
func TestCameraDeliversWhileTheClockOfItsNodeJumps(t *testing.T) {
	t.Parallel()
	leader, wrong, clock := startCameraWithClock(t)
	consumer := openConsumer(leader, client.Consume{Group: "detector", Sources: []string{"gate"}})
	server := redis.NewClient(&redis.Options{Network: "unix", Addr: wrong.RedisSocket("c-n2-redis-node-0"), Password: agenttest.Password})
	defer server.Close()

	for _, ahead := range []time.Duration{10 * time.Minute, -10 * time.Minute, twoDays, -twoDays, 0} {
		clock.Set(ahead)
		isOfThatClock := func(at time.Time) bool { return time.Until(at.Add(-ahead)).Abs() < 5*time.Minute }
		if got, err := server.Time(t.Context()).Result(); err != nil || !isOfThatClock(got) {
			t.Fatalf("got the time %v from Redis and %v, want it ahead by %v", got, err, ahead)
		}

		// A frame has the time of its node.
		missing, last, pause := 2*fps, time.Now(), time.Duration(0)
		for f, err := range consumer.All() {
			agenttest.Must(t, err)
			pause, last = max(pause, time.Since(last)), time.Now()
			if isOfThatClock(f.Time) {
				missing--
			}
			if missing == 0 {
				break
			}
		}

		t.Logf("with a clock that is ahead by %v, the longest pause was %v", ahead, pause.Round(100*time.Millisecond))
		leader.AwaitOutput("status --all", 0, "the clock of node n2")
	}

	awaitPicture(leader, "gate", "n2")
}

// The node then takes all certificates for not valid yet. It keeps its Raft port, which needs only the agents' secret.
func TestCameraDeliversOnANodeWhoseClockBreaksTLS(t *testing.T) {
	t.Parallel()
	leader, _, clock := startCameraWithClock(t, agenttest.TLSEnv(certstest.New(t).Agent(t.TempDir()))...)

	clock.Set(-twoDays)
	leader.AwaitOutput("status --all", 0, "the clock of node n2")

	// These frames outlast the time after which a camera leaves a faulty node.
	missing := 30 * fps
	for f, err := range openConsumer(leader, client.Consume{Group: "detector", Sources: []string{"gate"}}).All() {
		agenttest.Must(t, err)
		if time.Since(f.Time) < twoDays/2 {
			t.Fatalf("got a frame of %v, want one with the time of n2", f.Time)
		}
		if missing--; missing == 0 {
			break
		}
	}

	if missing > 0 {
		t.Errorf("got %d frames too few, want the camera to keep delivering", missing)
	}
	leader.AwaitOutput("source show gate", 0, "c-n2")
}

// The recorder's node and the bucket's database are two days behind the two other agents.
func TestRecordingExpiresByTheTimeOfMostAgents(t *testing.T) {
	t.Parallel()
	url := videotest.NewCamera(t, videotest.Spec{Frames: 10 * fps, FPS: fps}, "").URL()
	clock := clocktest.New(t)
	clock.Set(twoDays)

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_MAX_VOTERS=1", "FRAMEDB_NODE_TAG=site")
	leader := d.Agents[0]
	d.Add("n2", clock.Env...)
	d.Add("n3", clock.Env...)
	d.StartReady()

	leader.Framedb("cluster create c --node-tag site --each-node", 0)
	leader.Framedb("bucket create archive --node-tag site --node n1", 0)
	addCamera(leader, "gate", "n1", url)
	leader.Framedb("recording start gate --to archive --keep 1h", 0)

	isKept := func(o objects.Info) bool { return time.Until(o.Expires) > twoDays }
	archive, err := leader.Client().Objects(t.Context(), "archive")
	agenttest.Must(t, err)
	testkit.Eventually(t, func() error {
		page, err := archive.List(t.Context(), objects.ListOptions{})
		if err == nil && !slices.ContainsFunc(page.Objects, isKept) {
			return fmt.Errorf("got %d segments, want one that has not expired by the others' time", len(page.Objects))
		}
		return err
	})
}

// The database is in the agent, and so has its clock.
func TestExpiryRuleWaitsAfterAJumpOfTheClock(t *testing.T) {
	t.Parallel()
	clock := clocktest.New(t)
	a := agenttest.Start(t, append(clock.Env, agenttest.WithoutMariaDB)...)
	file := agenttest.File(t, "bytes")

	a.Framedb("bucket create inbox", 0)
	a.Framedb("object put inbox/raw/a "+file, 0)
	a.Framedb("object put inbox/tmp/a "+file, 0)
	a.Framedb("bucket update inbox --expire tmp/=1s", 0)
	a.AwaitOutput("object stat inbox/tmp/a", 3)

	clock.Set(twoDays)
	a.Framedb("bucket update inbox --expire raw/=1d", 0)
	testkit.Eventually(t, func() error {
		for line := range strings.Lines(a.Log.All()) {
			if agenttest.ContainsAll(line, "waits until the clock can be trusted", "raw/=1d") == nil {
				return nil
			}
		}
		return errors.New("the rule has not met the clock")
	})
	a.Framedb("object stat inbox/raw/a", 0)
}
