package runs

import (
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

func TestRunEndsForItsConsumersWhenItsSourceLeavesADeadServer(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 2, "FRAMEDB_MAX_VOTERS=1", "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	live, doomed := d.Agents[0], d.Agents[1]
	live.AwaitOutput("node list", 0, "n2 "+doomed.Addr()+" site")
	live.Framedb("cluster create c --each-node --node-tag site", 0)
	live.Framedb("source map files --node-tag site --groups --placed --cluster c-n2", 0)

	db, err := client.Open(t.Context(), client.Config{Addrs: []string{live.Addr()}, AddrsOnly: true})
	agenttest.Must(t, err)
	t.Cleanup(func() { db.Close() })
	fx := &runtest.Fixture{Agent: &runtest.Agent{DB: db}, T: t, Source: "files"}

	worker := fx.Join("workers", client.Consume{Spread: true})
	reader, stage := fx.Stage("reader", "stage", false), fx.Stage("stage", "", true)
	run := fx.StartWith(client.RunOptions{Job: "0123456789abcdef"})
	fx.Must(run.Put(runtest.Numbered(0)))
	fx.Must(fx.TakeOne(stage).Forward(t.Context(), nil))
	for _, c := range []*client.Consumer{worker, reader} {
		fx.Must(fx.TakeOne(c).Ack(t.Context()))
	}

	doomed.PowerOff()
	for _, c := range []*client.Consumer{worker, stage, reader} {
		fx.WantFailure(c, 1, 1, "cluster c-n2 does not answer")
	}
	<-run.Done()
	fx.ExpectError(run.Abort(nil), client.ErrRunFailed)
}
