package runs

import (
	"bytes"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

// startAgent returns an agent's process, and the same agent for the fixtures of runs.
func startAgent(t *testing.T) (*agenttest.Pipeline, *runtest.Agent) {
	p := agenttest.NewPipeline(t)
	return p, &runtest.Agent{DB: p.DB, Addr: p.SocketAddr()}
}

func TestVideoRunsDeliverEveryFrameOrReportFailure(t *testing.T) {
	t.Parallel()
	_, agent := startAgent(t)
	agent.RunAll(t, map[string]func(*runtest.Fixture){"Killed": runOfKilledWriter})
}

func runOfKilledWriter(fx *runtest.Fixture) {
	c := fx.Join("g", client.Consume{})
	writer := exec.Command(os.Args[0], "ingest", "--addr", fx.Addr, "--source", string(fx.Source), videotest.File(fx.T, videotest.Spec{Frames: 200}))
	var out bytes.Buffer
	writer.Stderr = &out
	fx.Must(writer.Start())
	fx.AwaitWaiting("g", wire.RunWindow)
	fx.Must(writer.Process.Kill())
	writer.Wait()
	fx.TryAge("beat") // shortens the wait, unless the run has failed already
	n := 0
	for _, err := range c.All() {
		if err != nil {
			fx.ExpectError(err, client.ErrRunFailed, "no heartbeat")
			return
		}
		n++
	}
	fx.T.Errorf("the consumer ended without an error after %d frames: %s", n, &out)
}

func TestRunSurvivesAgentLossButNotRedisLoss(t *testing.T) {
	t.Parallel()
	p, agent := startAgent(t)
	fx := agent.Fixture(t)
	c := fx.Join("g", client.Consume{})
	_, wait := runtest.PutAll(fx.Start(), 150)
	fx.AwaitWaiting("g", wire.RunWindow)
	p.MustStop()
	p.StartReady()
	fx.WantAll(c, 0, 150)
	fx.Must(wait())
	c.Close()

	c = fx.Join("g", client.Consume{})
	fx.Must(fx.Redis().ClientPause(t.Context(), 4*time.Second).Err()) // longer than the agent waits for an answer
	run := fx.Start()

	// The cluster's owner would undo a CONFIG SET.
	p.Framedb("cluster update c1 --max-memory 64Mi", 0)
	testkit.Until(t, "Redis has its limit", func() error {
		return runtest.ContainsAll(fx.Redis().Info(t.Context(), "memory").Val(), "maxmemory_human:64.00M")
	})
	fx.Must(fx.Redis().SetRange(t.Context(), "ballast", 80<<20, "x").Err())

	_, wait = runtest.PutAll(run, 3)
	testkit.Until(t, "Redis has refused a frame", func() error { return runtest.ContainsAll(fx.Redis().Info(t.Context(), "errorstats").Val(), "OOM") })
	fx.Must(fx.Redis().Del(t.Context(), "ballast").Err())
	fx.WantAll(c, 0, 3)
	fx.Must(wait())
	c.Close()

	c = fx.Join("g", client.Consume{})
	_, wait = runtest.PutAll(fx.Start(), 150)
	fx.AwaitWaiting("g", wire.RunWindow)
	fx.Must(fx.Redis().Eval(t.Context(), "return redis.call('DEL', unpack(redis.call('KEYS', '*')))", nil).Err())
	fx.ExpectError(wait(), client.ErrRunFailed, "emptied")
	for _, err := range c.All() {
		if err != nil {
			fx.ExpectError(err, client.ErrRunFailed, "emptied")
			return
		}
	}
	t.Error("the consumer ended without an error")
}
