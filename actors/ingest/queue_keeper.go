package ingest

import (
	"context"
	"log/slog"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// keeperPause is the longest time between two rounds of a queueKeeper.
const keeperPause = time.Second

// queueKeeper deletes the finished entries of a stream, and reports what a queue has left in its
// cluster. It runs beside the fetcher, which may be waiting for the room that those entries take.
type queueKeeper struct {
	*Fetcher
	log     *slog.Logger
	trimmer *streamTrimmer  // nil for a list
	acked   <-chan struct{} // starts a round early; nil for a list
}

func newQueueKeeper(f *Fetcher, queue fetcher, log *slog.Logger) *queueKeeper {
	k := &queueKeeper{Fetcher: f, log: log}
	if stream, isStream := queue.(*streamFetcher); isStream {
		k.trimmer = &streamTrimmer{key: f.Input.Key, ownGroup: f.streamGroup(), now: f.clock()}
		k.acked = stream.acked
	}
	return k
}

func (k *queueKeeper) run(ctx context.Context) {
	defer k.post(nil)
	ticker := time.NewTicker(keeperPause)
	defer ticker.Stop()

	wasFailing := false
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-k.acked:
			err = k.trim(ctx)
		case <-ticker.C:
			if err = k.trim(ctx); err == nil {
				err = k.report(ctx)
			}
		}

		if err != nil && !wasFailing && ctx.Err() == nil {
			k.log.Warn("cannot trim or inspect the queue; retrying", "err", err)
		}
		wasFailing = err != nil
	}
}

func (k *queueKeeper) trim(ctx context.Context) error {
	if k.trimmer == nil {
		return nil
	}
	return k.trimmer.trim(ctx, k.Queues)
}

func (k *queueKeeper) report(ctx context.Context) error {
	rdb, err := k.Queues.Redis(ctx)
	if err != nil {
		return err
	}

	list, err := deadLetterFindings(ctx, rdb, k.Input.Key)
	if err != nil {
		return err
	}
	if k.trimmer != nil {
		list = append(list, k.trimmer.findings()...)
	}

	for i := range list {
		f := &list[i]
		f.Check, f.Cluster, f.Source = findings.Ingest, k.Input.Cluster, k.Source
		f.What = "source " + string(k.Source) + " in cluster " + string(k.Input.Cluster) + ": " + f.What
		if f.Notice {
			f.Grade = wire.GradeWarning
		} else {
			f.Grade = wire.GradeWrong
		}
	}
	k.post(list)
	return nil
}

func (k *queueKeeper) post(list []wire.Finding) {
	if post := k.Service.cfg.PostFindings; post != nil {
		post(k, list)
	}
}
