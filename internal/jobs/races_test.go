package jobs_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestJobTrustsNoOldListing(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"ItemNeverHasOtherBytes":          testItemNeverHasOtherBytes,
		"WorkerEndsOnlyAfterItsOwnPass":   testWorkerEndsOnlyAfterItsOwnPass,
		"ResultOfALostItemIsNotStored":    testResultOfALostItemIsNotStored,
		"DamagedResultIsReplaced":         testDamagedResultIsReplaced,
		"SupersededPassOffersNothing":     testSupersededPassOffersNothing,
		"PruneKeepsTheResultOfANewObject": testPruneKeepsTheResultOfANewObject,
	})
}

var upper = jobs.ID{Bucket: "corpus", Name: "upper"}

// watchedCatalog calls a function after each page that it has listed.
type watchedCatalog struct {
	bodies.Catalog
	afterPage func(prefix string)
}

func (c watchedCatalog) List(ctx context.Context, prefix, from string, limit int) ([]bodies.Entry, error) {
	page, err := c.Catalog.List(ctx, prefix, from, limit)
	if limit > 1 {
		c.afterPage(prefix)
	}
	return page, err
}

// secondService returns a Service that knows nothing of the API's, as that of another agent.
func (fx *fixture) secondService(afterPage func(prefix string)) *jobs.Service {
	return fx.newService(fx.serviceConfig(afterPage))
}

func (fx *fixture) serviceConfig(afterPage func(prefix string)) jobs.Config {
	return jobs.Config{
		Node: "n1", View: fx.config.Store.View, Spool: fx.spool, Logger: slog.New(slog.DiscardHandler),
		Store: func(id wire.FrameDBID) *objects.Store { return fx.config.Objects.Store(id) },
		Catalogs: func(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
			return fx.Buckets.Catalog(ctx, id, func(c bodies.Catalog) error { return f(watchedCatalog{c, afterPage}) })
		},
	}
}

func (fx *fixture) newService(cfg jobs.Config) *jobs.Service {
	s := jobs.New(cfg)
	fx.t.Cleanup(s.Close)
	return s
}

// join connects a worker to the job upper of a Service. next skips the progress.
func (fx *fixture) join(s *jobs.Service, hello jobwire.Hello) (send func(jobwire.Message), next func() *jobwire.Message) {
	return fx.joinWithin(s, jobs.Scope{}, hello)
}

func (fx *fixture) joinWithin(s *jobs.Service, scope jobs.Scope, hello jobwire.Hello) (send func(jobwire.Message), next func() *jobwire.Message) {
	send, receive := fx.pipeTo(s, scope, hello)

	return send, func() *jobwire.Message {
		for {
			if m := receive(); m.Op != jobwire.OpProgress {
				return m
			}
		}
	}
}

func (fx *fixture) pipeTo(s *jobs.Service, scope jobs.Scope, hello jobwire.Hello) (send func(jobwire.Message), receive func() *jobwire.Message) {
	return fx.pipeWithRoom(s, scope, hello, func(int64) error { return nil })
}

// pipeWithRoom is like pipeTo. checkRoom gets the size of what is to be stored.
func (fx *fixture) pipeWithRoom(s *jobs.Service, scope jobs.Scope, hello jobwire.Hello,
	checkRoom func(size int64) error) (send func(jobwire.Message), receive func() *jobwire.Message) {
	ours, theirs := net.Pipe()
	ours.SetDeadline(time.Now().Add(testkit.PollTimeout))
	fx.t.Cleanup(func() { ours.Close() })

	go s.Serve(fx.t.Context(), jobs.Worker{
		Job: upper, Scope: scope, Conn: theirs, In: bufio.NewReader(theirs), AllowsBucket: func(wire.FrameDBID) error { return nil },
		Admit: func(_ context.Context, _ wire.FrameDBID, result io.Reader, size int64) (io.Reader, func(), error) {
			return result, func() {}, checkRoom(size)
		},
	})

	in, out := bufio.NewReader(ours), bufio.NewWriter(ours)
	send = func(m jobwire.Message) {
		must(fx.t, jobwire.Write(out, &m))
		must(fx.t, out.Flush())
	}
	receive = func() *jobwire.Message {
		m, err := jobwire.Read(in)
		must(fx.t, err)
		return m
	}

	send(jobwire.Message{Op: jobwire.OpHello, Hello: &hello})
	return send, receive
}

func testItemNeverHasOtherBytes(fx *fixture) {
	fx.putDocs("a", "b", "c", "d", "e")
	w := fx.connect("corpus/upper", docs)
	held := w.startAll(4)

	fx.put("corpus/docs/e", "changed")
	w.Answer(held[0], "A")
	if m := w.await(jobwire.OpItem); m.Item.Inline || m.Item.Checksum != objects.SumOf([]byte("e")).String() {
		fx.t.Errorf("got %+v with %q, want the listed checksum and no bytes", m.Item, m.Data)
	}
}

func testWorkerEndsOnlyAfterItsOwnPass(fx *fixture) {
	follower := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Follow: true})
	follower.startAll(0)

	fx.putDocs("a")
	late := fx.connect("corpus/upper", docs)
	follower.Answer(follower.take().ID, "A")
	late.finish(1, 0)
}

func testResultOfALostItemIsNotStored(fx *fixture) {
	fx.putDocs("a")
	fx.leaveRoom(1000)

	w := fx.connect("corpus/upper", docs)
	id := w.take().ID
	w.Answer(id, strings.Repeat("x", 2000))
	w.awaitPause("is full")
	w.Send(jobwire.Message{Op: jobwire.OpReturn, ID: id})
	w.await(jobwire.OpItem)

	fx.resize("")
	w.Send(jobwire.Message{Op: jobwire.OpBye})
	w.await(jobwire.OpEnd)
	fx.wantResults("corpus/upper", map[string]string{})
}

func testDamagedResultIsReplaced(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	fx.files.DamageMetadata(fx.t, "results/upper/docs/a")

	w := fx.connect("corpus/upper", docs)
	w.Answer(w.take().ID, "again")
	w.finish(1, 0)
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "again"})
}

func testSupersededPassOffersNothing(fx *fixture) {
	fx.putDocs("a")
	listed, superseded := make(chan struct{}), make(chan struct{})
	hold := sync.OnceFunc(func() {
		close(listed)
		select {
		case <-superseded:
		case <-fx.t.Context().Done():
		}
	})

	// With follow, the first listing is that of the pass, which has read the definition before.
	_, next := fx.join(fx.secondService(func(string) { hold() }), jobwire.Hello{Folder: "docs/", Follow: true})
	<-listed
	fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Version: "2"}).finish(1, 0, "docs/a")
	close(superseded)

	if m := next(); m.Error == nil || m.Error.Field != "version" {
		fx.t.Errorf("got %s (%v), want an error about the version", m.Op, m.Error)
	}
}

func testPruneKeepsTheResultOfANewObject(fx *fixture) {
	fx.putDocs("a")
	fx.connect("corpus/upper", docs).finish(1, 0, "docs/a")
	fx.remove("corpus/docs/a")

	s := fx.secondService(func(prefix string) {
		if prefix == "docs/" {
			fx.putDocs("a")
		}
	})
	if changed, err := s.Prune(fx.t.Context(), upper, jobs.Scope{}, false); err != nil || changed.Results != 0 {
		fx.t.Errorf("got %+v and %v, want nothing pruned", changed, err)
	}
}

// A worker's reason for a pause may name the object that it cannot read.
func TestJobStatusHidesAPauseBeyondTheToken(t *testing.T) {
	runCases(t, map[string]func(*fixture){"whole bucket": func(fx *fixture) {
		fx.putDocs("a")
		s := fx.secondService(func(string) {})
		send, next := fx.join(s, jobwire.Hello{})
		send(jobwire.Message{Op: jobwire.OpReturn, ID: next().ID, Message: "recordings/vault cannot be read"})

		testkit.Eventually(fx.t, func() error {
			job, err := s.Status(fx.t.Context(), upper, jobs.Scope{})
			if err != nil || !strings.Contains(job.Paused, "vault") {
				return fmt.Errorf("got %+v and %v, want the worker's reason", job, err)
			}
			return nil
		})

		job, err := s.Status(fx.t.Context(), upper, jobs.Scope{Narrow: true, Sources: []string{"gate"}})
		if err != nil || job.Paused == "" || strings.Contains(job.Paused, "vault") {
			fx.t.Errorf("got the pause %q and %v, want one without the other source", job.Paused, err)
		}
	}})
}
