package integration

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

// loseFirstAnswers returns the fixture with a client that has to send each batch of frames twice.
func loseFirstAnswers(fx *runtest.Fixture) *runtest.Fixture {
	agent, err := url.Parse(fx.URL)
	fx.Must(err)

	socket := strings.TrimPrefix(fx.Addr, "unix://")
	proxy := httputil.NewSingleHostReverseProxy(agent)
	proxy.Transport = &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", socket)
		},
	}

	var batches atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/v1/ingest/") && batches.Add(1)%2 == 1 {
			w = httptest.NewRecorder()
		}
		proxy.ServeHTTP(w, r)
	}))

	// A client would leave a TCP address for the agent's own socket.
	fx.Must(server.Listener.Close())
	server.Listener, err = net.Listen("unix", socket+".proxy")
	fx.Must(err)
	server.Start()
	fx.T.Cleanup(func() {
		server.Close()
		if batches.Load() == 0 {
			fx.T.Error("no frame has passed the proxy")
		}
	})

	db, err := client.Open(fx.T.Context(), client.Config{Addrs: []string{fx.Addr + ".proxy"}, AddrsOnly: true, RetryFor: testkit.PollTimeout})
	fx.Must(err)
	fx.T.Cleanup(func() { fx.Must(db.Close()) })
	return &runtest.Fixture{Agent: &runtest.Agent{DB: db}, T: fx.T, Source: fx.Source}
}

// putKeyed puts the frames from first to before end, with keys that are the same in each run.
func putKeyed(fx *runtest.Fixture, run *client.Run, first, end int) error {
	for n := first; n < end; n++ {
		frame := runtest.Numbered(n)
		frame.Key = wire.NewFrameKey(fx.Source, 0, 0, uint64(n))
		if err := run.Put(frame); err != nil {
			return err
		}
	}
	return nil
}

// deliverKeyed runs the frames from 0 to before end. A consumer must get those from firstNew on.
func deliverKeyed(fx, writer *runtest.Fixture, firstNew, end int) {
	fx.T.Helper()
	c := fx.Join("g", client.Consume{})
	run := writer.Start("g")

	var writing errgroup.Group
	writing.Go(func() error { return run.Finish(putKeyed(fx, run, 0, end)) })
	fx.AwaitWaiting("g", wire.RunWindow)
	fx.WantAll(c, firstNew, end)
	fx.Must(writing.Wait())
	fx.Leave(c)
}

// Frames beyond the first 256 that the writer does not count would end the run, as another program's.
func TestRunCountsFramesThatItsRetriesFind(t *testing.T) {
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	deliverKeyed(fx, loseFirstAnswers(fx), 0, 400)
}

func TestRunSkipsFramesOfAnEarlierRun(t *testing.T) {
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	deliverKeyed(fx, fx, 0, 100)
	deliverKeyed(fx, fx, 100, 200)
	deliverKeyed(fx, loseFirstAnswers(fx), 200, 300)
}

func TestRunReportsALossBetweenRetries(t *testing.T) {
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	c := fx.Join("g", client.Consume{ManualAck: true})
	var stored atomic.Int64
	run := loseFirstAnswers(fx).StartWith(client.RunOptions{
		Each:     func(ingest.Result) { stored.Add(1) },
		Finished: func([]client.FinishedFrame) error { return nil },
	})

	fx.Must(putKeyed(fx, run, 0, 3))
	ackFrames(fx, takeFrames(fx, c, 3)...)
	fx.Must(run.AwaitFinished(2))

	fx.Must(fx.Redis().Save(t.Context()).Err())
	putRange(fx, run, 3, 5)
	testkit.Until(t, "the frames are stored", testkit.Holds(func() bool { return stored.Load() == 5 }))
	fx.Must(fx.Redis().Do(t.Context(), "DEBUG", "RELOAD", "NOSAVE").Err())
	fx.Must(run.AwaitFinished(4)) // returns when the writer has heard of the loss

	fx.Must(putKeyed(fx, run, 5, 8))
	ackFrames(fx, takeFrames(fx, c, 3)...)
	fx.ExpectError(run.Finish(nil), client.ErrRunFailed, "Redis has lost 2 of the frames")
}

func TestRunNoticesAnotherWriterBetweenRetries(t *testing.T) {
	t.Parallel()
	fx := runtest.StartAgent(t).Fixture(t)
	c := fx.Join("g", client.Consume{})
	run := loseFirstAnswers(fx).StartWith(client.RunOptions{Finished: func([]client.FinishedFrame) error { return nil }})
	writeForeign := func(n int) {
		batch := slices.Repeat([]ingest.Frame{runtest.Numbered(0)}, n)
		_, err := fx.DB.Client().Ingest(t.Context(), fx.Source, batch, client.IngestOptions{})
		fx.Must(err)
	}

	var reading errgroup.Group
	reading.Go(func() error {
		for _, err := range c.All() {
			if err != nil {
				return err
			}
		}
		return nil
	})

	writeForeign(200)
	fx.Must(putKeyed(fx, run, 0, 1))
	fx.Must(run.AwaitFinished(0))
	writeForeign(100)
	fx.ExpectError(run.Finish(nil), client.ErrRunFailed, "another program writes")
	fx.ExpectError(reading.Wait(), client.ErrRunFailed, "another program writes")
}
