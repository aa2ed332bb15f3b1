package intake

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/actors/ingest"
	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redisinfo"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// destination lets the writer of one cluster or persistent instance crash alone. After a
// panic it is unavailable, so frames go to the spool, until its actor has been restarted
// and has built a new writer. Frames never pass through the actor's mailbox.
type destination struct {
	build   func() ingest.Destination
	writer  atomic.Pointer[ingest.Destination] // nil between a panic and the restart
	crashed chan *task.Panic                   // holds a panic until the actor takes it
}

var _ ingest.Destination = (*destination)(nil)

func newDestination(build func() ingest.Destination) *destination {
	d := &destination{build: build, crashed: make(chan *task.Panic, 1)}
	d.restart()
	return d
}

// restart builds a writer if there is none, unless the actor has yet to hear of the panic.
func (d *destination) restart() {
	if d.writer.Load() == nil && len(d.crashed) == 0 {
		writer := d.build()
		d.writer.Store(&writer)
	}
}

// Store implements ingest.Destination.
func (d *destination) Store(ctx context.Context, batch frames.Lane, opts frames.PutOptions) (stored []frames.Stored, err error) {
	writer := d.writer.Load()
	if writer == nil {
		return nil, restarting()
	}
	err = d.contain(func() (err error) {
		stored, err = (*writer).Store(ctx, batch, opts)
		return err
	})
	return stored, err
}

// StoreAbsent calls [ingest.Storage.StoreAbsent]. The destination must be a persistent instance.
func (d *destination) StoreAbsent(ctx context.Context, batch frames.Lane) (stored []frames.Stored, err error) {
	writer := d.writer.Load()
	if writer == nil {
		return nil, restarting()
	}
	err = d.contain(func() (err error) {
		stored, err = (*writer).(*ingest.Storage).StoreAbsent(ctx, batch)
		return err
	})
	return stored, err
}

// contain calls f. If f panics, it discards the writer and crashes the actor.
func (d *destination) contain(f func() error) (err error) {
	p := task.Catch(func() { err = f() })
	if p == nil {
		return err
	}
	if d.writer.Swap(nil) != nil {
		select {
		case d.crashed <- p:
		default: // the actor is about to crash already
		}
	}
	return restarting()
}

func restarting() error {
	err := wire.Errorf(wire.CodeUnavailable, "the ingest actor has crashed and waits for its restart")
	err.RetryAfter = time.Second
	return err
}

// clusterDestination is a destination that also carries back-pressure messages. It does so
// while its writer is down, because that is when the spool fills.
type clusterDestination struct {
	*destination
	messenger ingest.Messenger
	cluster   *frames.Cluster
	memory    *framecache.Server // may be nil
	pace      *recorderPace
}

var (
	_ ingest.Messenger = (*clusterDestination)(nil)
	_ ingest.Sharer    = (*clusterDestination)(nil)
)

// Buffer implements ingest.Sharer.
func (d *clusterDestination) Buffer(source wire.SourceID, size string, n int) ([]byte, func()) {
	return d.memory.Buffer(d.cluster.Name(), source, size, n)
}

// Offer implements ingest.Sharer.
func (d *clusterDestination) Offer(f *frames.LaneFrame) (commit func(mark int64), full bool) {
	o := d.memory.Offer(d.cluster.Name(), f.Pairs, f.Format)
	f.Pairs, f.WantMark = o.Pairs, o.Pending()
	return o.Commit, o.Full
}

// RunBacklog tells ingestion whether a run should wait for shared memory.
func (d *clusterDestination) RunBacklog(ctx context.Context, source wire.SourceID) (int64, bool, error) {
	return clusterpool.Groups(d.cluster).RunBacklog(ctx, source)
}

// IsNearlyEmpty tells ingestion whether a refused frame should wait for room.
func (d *clusterDestination) IsNearlyEmpty(ctx context.Context, maxMemory int64) bool {
	const (
		emptyShare = 16 // a divisor of maxMemory
		// Redis keeps a latency histogram for each command that it has run, and counts that as data.
		histogramBytes = 24 << 10
	)

	rdb, err := d.cluster.Redis(ctx)
	if err != nil {
		return false
	}
	info := rdb.Info(ctx, "memory", "latencystats").Val() // empty after an error
	if redisinfo.Field(info, "maxmemory") != strconv.FormatInt(maxMemory, 10) {
		return false
	}

	// Redis subtracts an estimate of its overhead, so the unsigned number may wrap around.
	data, err := strconv.ParseUint(redisinfo.Field(info, "used_memory_dataset"), 10, 64)
	histograms := int64(strings.Count(info, "latency_percentiles_usec_"))
	return err == nil && int64(data)-histograms*histogramBytes < maxMemory/emptyShare
}

// Skip counts the frames of a camera that no consumer has waited for.
func (d *clusterDestination) Skip(ctx context.Context, source wire.SourceID, n int, busy []string) ([]string, bool, error) {
	return clusterpool.Groups(d.cluster).Skip(ctx, source, n, busy)
}

// ReportGap tells a camera's groups what it has missed. The recorder's group is left out: it would
// blame the cluster, and a recording shows such a gap by its times.
func (d *clusterDestination) ReportGap(ctx context.Context, source wire.SourceID, gap groupstore.Gap) error {
	return clusterpool.Groups(d.cluster).ReportGap(ctx, source, gap, recorded.Group(source))
}

// Publish implements ingest.Messenger.
func (d *clusterDestination) Publish(ctx context.Context, channel string, message []byte) error {
	return d.contain(func() error { return d.messenger.Publish(ctx, channel, message) })
}

// Subscribe implements ingest.Messenger.
func (d *clusterDestination) Subscribe(ctx context.Context, pattern string, f func(channel string, message []byte)) error {
	return d.contain(func() error { return d.messenger.Subscribe(ctx, pattern, f) })
}
