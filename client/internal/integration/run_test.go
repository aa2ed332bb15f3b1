package integration

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
)

func TestVideoRunsDeliverEveryFrameOrReportFailure(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	runtest.StartAgent(t).RunAll(t, map[string]func(*runtest.Fixture){
		"Pauses":       runPauses,
		"LateConsumer": runEndIsNotForLateConsumers,
		"Sources":      runsOfSeveralSources,
		"FailedFrame":  runWithFailedFrame,
		"Foreign":      runWithForeignWriter,
	})
}

func runPauses(fx *runtest.Fixture) {
	_, err := fx.DB.Client().CreateGroup(fx.T.Context(), wire.CreateGroup{Name: fx.Group("slow"), Sources: []string{string(fx.Source)}, KeepLast: 10})
	fx.Must(err)
	slow, viewer := fx.Join("slow", client.Consume{}), fx.Join("", client.Consume{})
	written, wait := runtest.PutAll(fx.Start("slow"), 200)
	fx.AwaitWaiting("slow", wire.RunWindow)
	_, err = fx.DB.Client().UpdateGroup(fx.T.Context(), fx.Group("slow"), wire.UpdateGroup{KeepLast: new(1)})
	fx.Must(err)
	first, err := slow.Take(fx.T.Context(), 1)
	fx.Must(err)
	fx.Must(first[0].Release(fx.T.Context()))
	if n := written.Load(); n > wire.RunWindow {
		fx.T.Errorf("%d frames are written while none is acknowledged", n)
	}
	fx.WantAll(slow, 0, 200)
	fx.Must(wait())
	if got, err := viewer.Take(fx.T.Context(), 1); err != nil || got[0].Dropped != 199 {
		fx.T.Fatalf("the viewer got %v, %v, want the last frame", got, err)
	}
	fx.WantAll(viewer, 0, 0)
	if _, err := slow.Take(fx.T.Context(), 1); err != io.EOF {
		fx.T.Errorf("Take after the end: %v", err)
	}
	testkit.Until(fx.T, "the source has ended", func() error {
		res, err := http.Get(fx.URL + "/v1/newest?source=" + string(fx.Source))
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, _ := io.ReadAll(res.Body)
		return runtest.ContainsAll(string(body), `"ended":true`)
	})
}

func runEndIsNotForLateConsumers(fx *runtest.Fixture) {
	first := fx.Join("g", client.Consume{})
	fx.Start("g").Abort(errors.New("the first run"))
	_, err := runtest.Drain(first, 0)
	fx.ExpectError(err, client.ErrRunFailed, "the first run")
	first.Close()
	second := fx.Join("g", client.Consume{})
	_, wait := runtest.PutAll(fx.Start("g"), 3)
	fx.WantAll(second, 0, 3)
	fx.Must(wait())
}

func runsOfSeveralSources(fx *runtest.Fixture) {
	other := *fx
	other.Source += "-2"
	_, err := fx.DB.Client().CreateMapping(fx.T.Context(), other.Source, wire.CreateMapping{NodeTag: "node-1", Cluster: "c1", Metadata: []byte(`{"groups":true}`)})
	fx.Must(err)
	c := fx.Join("g", client.Consume{Sources: []string{"sources*"}})
	fx.Must(fx.Start().Finish(nil))
	_, wait := runtest.PutAll(other.Start(), 3)
	fx.WantAll(c, 0, 3)
	fx.Must(wait())
}

func runWithFailedFrame(fx *runtest.Fixture) {
	bad, good := fx.Join("bad", client.Consume{}), fx.Join("good", client.Consume{})
	_, wait := runtest.PutAll(fx.Start(), 2)
	for range groupstore.MaxFailures {
		got, err := bad.Take(fx.T.Context(), 1)
		fx.Must(err)
		fx.Must(got[0].NackAfter(fx.T.Context(), 0))
	}
	_, err := bad.Take(fx.T.Context(), 1)
	fx.Must(err)
	_, err = runtest.Drain(bad, 2)
	fx.ExpectError(err, client.ErrRunFailed, "failedframe-bad has not acknowledged 1 of")
	fx.WantAll(good, 0, 2)
	fx.ExpectError(wait(), client.ErrRunFailed, "failedframe-bad")
}

func runWithForeignWriter(fx *runtest.Fixture) {
	fx.Join("g", client.Consume{})
	run, batch := fx.Start(), make([]ingest.Frame, 300)
	for i := range batch {
		batch[i] = runtest.Numbered(i)
	}
	_, err := fx.DB.Client().Ingest(fx.T.Context(), fx.Source, batch, client.IngestOptions{})
	fx.Must(err)
	fx.ExpectError(run.Finish(nil), client.ErrRunFailed, "another program writes")
}
