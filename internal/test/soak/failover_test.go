package soak

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// load runs producers that write through the agent and directly to Redis, at the levels
// master and replicated:1.
type load struct {
	b    *fixture
	ctx  context.Context
	stop context.CancelFunc
	work sync.WaitGroup

	mu      sync.Mutex
	acked   map[ingest.Level][]*frame // guarded by mu
	reached map[ingest.Level]int      // guarded by mu; a spooled frame reaches durable, whatever was requested
	errs    []error                   // guarded by mu
}

func newLoad(fx *fixture) *load {
	l := &load{b: fx, acked: map[ingest.Level][]*frame{}, reached: map[ingest.Level]int{}}
	l.ctx, l.stop = context.WithCancel(fx.t.Context())
	for i, level := range []ingest.Level{master, replicated, master, replicated} {
		l.work.Go(func() {
			if err := l.produce(uint64(i), level, i >= 2); err != nil {
				l.mu.Lock()
				defer l.mu.Unlock()
				l.errs = append(l.errs, err)
			}
		})
	}
	return l
}

func (l *load) produce(id uint64, level ingest.Level, direct bool) error {
	for n := uint64(0); l.ctx.Err() == nil; {
		var batch []*frame
		var fs []ingest.Frame
		for range 4 {
			f := &frame{key: wire.NewFrameKey(cam1, id, 0, n), source: cam1, sizes: allSizes, count: 1, level: level}
			batch, fs = append(batch, f), append(fs, f.wire())
			n++
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(l.ctx), waitTimeout)
		results, err := l.store(ctx, fs, level, direct)
		for ; err != nil && isRetryable(err) && ctx.Err() == nil; results, err = l.store(ctx, fs, level, direct) {
		}
		cancel()
		if err != nil {
			return err
		}
		l.mu.Lock()
		for i, f := range batch {
			f.st.Store(&guarantees{level: results[i].Level})
			l.acked[level] = append(l.acked[level], f)
			l.reached[results[i].Level]++
		}
		l.mu.Unlock()
	}
	return nil
}

func (l *load) store(ctx context.Context, fs []ingest.Frame, level ingest.Level, direct bool) ([]ingest.Result, error) {
	if direct {
		return l.b.db.StoreOnce(ctx, cam1, fs, optionsOf(level))
	}
	results, err := l.b.api.Ingest(ctx, cam1, fs, client.IngestOptions{Level: level})
	for _, r := range results {
		if err == nil && r.Error != nil {
			return nil, r.Error
		}
	}
	return results, err
}

// optionsOf returns the options with which a direct write reaches a level, and no more.
func optionsOf(level ingest.Level) frames.PutOptions {
	if level.Replicas == 0 {
		return frames.PutOptions{Replicas: frames.MasterOnly}
	}
	return frames.PutOptions{Replicas: level.Replicas}
}

// awaitMore waits until n more frames are acknowledged at a level.
func (l *load) awaitMore(level ingest.Level, n int) error {
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.reached[level]
	}
	before := count()
	return eventually(fmt.Sprintf("%d more frames at %s", n, level), waitTimeout, func() error {
		if got := count() - before; got < n {
			return fmt.Errorf("%d", got)
		}
		return nil
	})
}

// pauseReplicas disconnects and pauses all replicas. The returned function resumes them
// with the data they had received.
func (fx *fixture) pauseReplicas(ctx context.Context) (func(), error) {
	master, err := fx.masterPID(ctx)
	if err != nil {
		return nil, err
	}
	pids := slices.DeleteFunc(fx.RedisPIDs(), func(pid int) bool { return pid == master })
	for _, pid := range pids {
		err = errors.Join(err, syscall.Kill(pid, syscall.SIGSTOP))
	}
	rdb, redisErr := fx.cluster.Redis(ctx)
	if err = errors.Join(err, redisErr); err == nil {
		err = rdb.Do(ctx, "CLIENT", "KILL", "TYPE", "replica").Err()
	}
	return func() {
		for _, pid := range pids {
			syscall.Kill(pid, syscall.SIGCONT)
		}
	}, err
}

// Replicated frames survive the master's death. Unreplicated frames are lost completely,
// and reads report them as missing.
func TestIngestSurvivesMasterKill(t *testing.T) {
	fx := newFixture(t)
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l := newLoad(fx)
	defer l.work.Wait()
	defer l.stop()
	must(l.awaitMore(replicated, 200))
	must(fx.killMaster(ctx))
	must(l.awaitMore(replicated, 200))
	must(fx.ready(ctx))
	// The replicas receive nothing from here on, so further writes are certain to be lost.
	resume, err := fx.pauseReplicas(ctx)
	if err == nil {
		err = l.awaitMore(master, 40)
	}
	err = errors.Join(err, fx.killMaster(ctx))
	resume()
	must(err)
	must(l.awaitMore(replicated, 200))
	must(l.awaitMore(master, 200))
	l.stop()
	l.work.Wait()
	must(errors.Join(l.errs...))
	must(fx.ready(ctx))
	must(fx.drain(ctx))
	got, err := fx.snapshot(ctx)
	must(err)
	lost := map[ingest.Level]int{}
	for level, all := range l.acked {
		for _, f := range all {
			if stored := got[f.key]; stored != nil {
				must(f.whole(stored))
			} else {
				lost[level]++
				must(fx.missing(ctx, f))
			}
		}
	}
	if lost[replicated] > 0 {
		t.Errorf("%d of %d frames that a replica had are lost", lost[replicated], len(l.acked[replicated]))
	}
	if lost[master] < 20 { // some of the 40 were sent before the pause
		t.Errorf("%d of %d frames that only the master had are lost: this test shows nothing", lost[master], len(l.acked[master]))
	}
	t.Logf("%d frames replicated, none lost; %d at master, %d lost", len(l.acked[replicated]), len(l.acked[master]), lost[master])
}

// missing returns nil if reads report the frame as missing.
func (fx *fixture) missing(ctx context.Context, f *frame) error {
	batch, err := fx.db.GetFramesFrom(ctx, f.source, []string{f.key.Data(f.sizes[0])})
	if err != nil {
		return err
	}
	defer batch.Release()
	if !batch.Frames[0].Missing {
		return fmt.Errorf("%s is lost and is read as %.80q", f, batch.Frames[0].Data)
	}
	if _, err := fx.api.ReadFrame(ctx, f.source, "", f.key.Data(f.sizes[0])); !errors.Is(err, wire.ErrNotFound) {
		return fmt.Errorf("%s is lost, and the agent says %v", f, err)
	}
	return nil
}
