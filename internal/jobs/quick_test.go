package jobs_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestJobWithQuickCalls(t *testing.T) {
	runCases(t, map[string]func(*fixture){
		"shares commits, also those that replace": quickJobSharesCommits,
		"checks each result of a shared commit":   quickJobChecksEachResult,
		"admits a shared commit by its size":      quickJobAdmitsGroups,
		"leaves a lost item out of its commit":    quickJobLeavesOutLostItem,
		"blames one object for a crash":           quickJobBlamesOneObject,
		"has a timeout for each call":             quickJobTimesOutOneCall,
	})
}

// sendAtOnce makes one write, so that a busy machine puts no time between the messages.
func (w worker) sendAtOnce(messages ...jobwire.Message) {
	out := bufio.NewWriter(w.Conn)
	for _, m := range messages {
		must(w.t, jobwire.Write(out, &m))
	}
	must(w.t, out.Flush())
}

func startOf(m *jobwire.Message) jobwire.Message {
	return jobwire.Message{Op: jobwire.OpStart, IDs: []uint64{m.ID}}
}

func resultOf(id uint64, text string) jobwire.Message {
	return jobwire.Message{Op: jobwire.OpResult, ID: id, Data: []byte(text)}
}

// answerBatch sends the same text for all.
func (w worker) answerBatch(ids []uint64, text string) {
	var results []jobwire.Message
	for _, id := range ids {
		results = append(results, resultOf(id, text))
	}
	w.sendAtOnce(results...)
}

// sharingCatalog counts the objects that have shared a commit.
type sharingCatalog struct {
	bodies.Catalog
	shared *atomic.Int64
}

func (c sharingCatalog) SwapAll(ctx context.Context, swaps []bodies.SmallSwap) error {
	err := c.Catalog.SwapAll(ctx, swaps)
	if err == nil {
		c.shared.Add(int64(len(swaps)))
	}
	return err
}

func quickJobSharesCommits(fx *fixture) {
	names := strings.Split("abcdefgh", "")
	fx.putDocs(names...)

	var shared atomic.Int64
	cfg := fx.serviceConfig(nil)
	cfg.Catalogs = func(ctx context.Context, id wire.FrameDBID, f func(bodies.Catalog) error) error {
		return fx.Buckets.Catalog(ctx, id, func(c bodies.Catalog) error { return f(sharingCatalog{c, &shared}) })
	}
	s := fx.newService(cfg)

	for _, version := range []string{"1", "2"} {
		send, next := fx.join(s, jobwire.Hello{Folder: "docs/", Batch: len(names), Version: version})
		var ids []uint64
		want := map[string]string{}
		for range names {
			m := next()
			ids, want[m.Item.Key] = append(ids, m.ID), version
		}

		send(jobwire.Message{Op: jobwire.OpStart, IDs: ids})
		for _, id := range ids {
			send(resultOf(id, version))
		}
		if end := next(); end.Stored != int64(len(names)) || shared.Swap(0) == 0 {
			fx.t.Errorf("version %s: got %+v, want %d results, and a shared commit", version, end, len(names))
		}
		fx.wantResults("corpus/upper", want)
	}
}

func quickJobChecksEachResult(fx *fixture) {
	origin := fx.linkDocs("a", "b", "changes", "taken")
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")
	w := fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Batch: 4})
	ids := w.startAll(4)

	origin.Write("changes", "new")
	w.answerBatch(ids[:3], "first")
	w.Send(jobwire.Message{Op: jobwire.OpReturn, ID: ids[3]})
	fx.awaitStatus("corpus/upper", func(job wire.Job) bool { return job.Done >= 2 })
	if fx.exists("corpus/results/upper/docs/changes") {
		fx.t.Error("got a result for a file that has changed, want none")
	}

	// Another worker has been quicker with one of these.
	again := []uint64{w.await(jobwire.OpItem).ID, w.await(jobwire.OpItem).ID}
	w.Start(again...)
	fx.put("corpus/results/upper/docs/taken", "other")
	w.answerBatch(again, "second")

	w.finish(4, 0, "docs/taken")
	fx.wantResults("corpus/upper", map[string]string{"docs/a": "first", "docs/b": "first", "docs/changes": "second", "docs/taken": "TAKEN"})
}

// A narrow token has room for the small results only.
func quickJobAdmitsGroups(fx *fixture) {
	const room = 10
	fx.putDocs("a", "b", "large", "z")
	want := map[string]string{"docs/a": "1", "docs/b": "2", "docs/z": "3"}

	var hasRefusedAlone atomic.Bool
	large := strings.Repeat("l", room+1)
	send, receive := fx.pipeWithRoom(fx.secondService(func(string) {}), jobs.Scope{}, jobwire.Hello{Folder: "docs/", Batch: 4},
		func(size int64) error {
			if size <= room {
				return nil
			}
			hasRefusedAlone.CompareAndSwap(false, size == int64(len(large)))
			return wire.Errorf(wire.CodeDiskFull, "the token's share is used up")
		})

	var ids []uint64
	var results []jobwire.Message
	for len(ids) < 4 {
		if m := receive(); m.Op == jobwire.OpItem {
			ids, results = append(ids, m.ID), append(results, resultOf(m.ID, cmp.Or(want[m.Item.Key], large)))
		}
	}
	send(jobwire.Message{Op: jobwire.OpStart, IDs: ids})
	for _, result := range results {
		send(result)
	}

	isStored := func(name string) bool { return fx.exists("corpus/results/upper/docs/" + name) }
	testkit.Until(fx.t, "each result is stored or refused", testkit.Holds(func() bool {
		return isStored("a") && isStored("b") && isStored("z") && (hasRefusedAlone.Load() || isStored("large"))
	}))
	fx.wantResults("corpus/upper", want)
}

func quickJobLeavesOutLostItem(fx *fixture) {
	fx.putDocs("a", "b")
	untilLost, noteLoss := context.WithCancel(fx.t.Context())
	defer noteLoss()

	send, receive := fx.pipeWithRoom(fx.secondService(func(string) {}), jobs.Scope{}, jobwire.Hello{Folder: "docs/", Batch: 2},
		func(int64) error {
			<-untilLost.Done()
			return nil
		})
	await := func(op jobwire.Op) *jobwire.Message {
		for {
			if m := receive(); m.Op == op {
				return m
			}
		}
	}

	lost, kept := await(jobwire.OpItem), await(jobwire.OpItem)
	send(jobwire.Message{Op: jobwire.OpStart, IDs: []uint64{lost.ID, kept.ID}})
	send(resultOf(lost.ID, "lost"))
	send(resultOf(kept.ID, "kept"))
	send(jobwire.Message{Op: jobwire.OpReturn, ID: lost.ID})
	await(jobwire.OpItem)
	noteLoss()

	send(jobwire.Message{Op: jobwire.OpBye})
	await(jobwire.OpEnd)
	fx.wantResults("corpus/upper", map[string]string{kept.Item.Key: "kept"})
}

// getAhead answers items until more than the usual number come at once, and returns those.
func (fx *fixture) getAhead(hello jobwire.Hello) (w worker, items []*jobwire.Message) {
	var names []string
	for i := range 400 {
		names = append(names, fmt.Sprint(i))
	}
	fx.linkDocs(names...)
	fx.call(http.MethodPost, "/v1/buckets/corpus/scan", "{}")

	w = fx.connect("corpus/upper", hello)
	for {
		items = append(items, w.await(jobwire.OpItem))
		if items[len(items)-1].More {
			continue
		}
		if len(items) > 2*schedule.UsualAhead(1) {
			return w, items
		}

		for _, m := range items {
			w.sendAtOnce(startOf(m), resultOf(m.ID, "done"))
		}
		items = nil
	}
}

func quickJobBlamesOneObject(fx *fixture) {
	w, items := fx.getAhead(docs)
	w.sendAtOnce(startOf(items[0]), resultOf(items[0].ID, "done"), startOf(items[1]), resultOf(items[1].ID, "done"), startOf(items[2]))
	w.Close()
	fx.awaitNoWorkers("corpus/upper")

	var suspects []string
	w = fx.connect("corpus/upper", jobwire.Hello{Folder: "docs/", Batch: 400})
	for left := 400 - fx.status("corpus/upper").Done; left > 0; left-- {
		m := w.await(jobwire.OpItem)
		if m.Item.Alone {
			suspects = append(suspects, m.Item.Key)
		}
		if m.Item.Key == items[0].Item.Key || m.Item.Key == items[1].Item.Key {
			fx.t.Errorf("got %s again, whose result had arrived", m.Item.Key)
		}
	}

	if want := []string{items[2].Item.Key}; !slices.Equal(suspects, want) {
		fx.t.Errorf("got the suspects %v, want %v", suspects, want)
	}
}

func quickJobTimesOutOneCall(fx *fixture) {
	w, items := fx.getAhead(jobwire.Hello{Folder: "docs/", TimeoutMS: 1000})
	w.sendAtOnce(startOf(items[0]), resultOf(items[0].ID, "done"), startOf(items[1]))

	for m := w.await(jobwire.OpRevoke); m.ID != items[1].ID; m = w.await(jobwire.OpRevoke) {
		if m.ID == items[0].ID {
			fx.t.Errorf("got a revocation of %s, which had its result", items[0].Item.Key)
		}
	}
	fx.awaitStatus("corpus/upper", func(wire.Job) bool { return fx.exists("corpus/results/upper/" + items[0].Item.Key) })
}
