package runs

import (
	"context"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// A writer is silent after silentTicks of silenceTick without a request. A stall of the agent counts
// as one tick, however long it lasts.
const silenceTick, silentTicks = time.Second, 5

// writers listens for the writers of the runs that this agent has served. Redis blames a writer
// only after its agent has reported the silence, because the agent itself may have stalled.
type writers struct {
	mu     sync.Mutex
	timers map[wire.SourceID]*time.Timer // guarded by mu
	// progress spares Redis from listing the same unfinished frames again. It goes with the source's timer.
	progress map[wire.SourceID]map[wire.ClusterName]groupstore.Progress // guarded by mu
}

func (w *writers) progressOn(source wire.SourceID, cluster wire.ClusterName) groupstore.Progress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.progress[source][cluster]
}

func (w *writers) noteProgress(source wire.SourceID, cluster wire.ClusterName, p groupstore.Progress) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.progress[source] == nil {
		w.progress[source] = map[wire.ClusterName]groupstore.Progress{}
	}
	w.progress[source][cluster] = p
}

// heard notes a writer's request. Unless the run has ended, the writer must send another.
func (s *Service) heard(source wire.SourceID, ended bool) {
	s.writers.mu.Lock()
	defer s.writers.mu.Unlock()
	if timer := s.writers.timers[source]; timer != nil {
		timer.Stop()
		delete(s.writers.timers, source)
	}
	if ended {
		delete(s.writers.progress, source)
	} else {
		s.listenLocked(source, silentTicks)
	}
}

func (s *Service) listenLocked(source wire.SourceID, ticks int) {
	var timer *time.Timer
	timer = time.AfterFunc(silenceTick, func() {
		s.writers.mu.Lock()
		current := s.writers.timers[source] == timer && s.cfg.Stopping.Err() == nil
		if current && ticks > 1 {
			s.listenLocked(source, ticks-1)
		} else if current {
			delete(s.writers.progress, source)
			delete(s.writers.timers, source)
		}
		s.writers.mu.Unlock()
		if current && ticks == 1 {
			s.reportSilence(source)
		}
	})
	s.writers.timers[source] = timer
}

// reportSilence tells the clusters of a source. On one that does not answer, the run fails a minute later.
func (s *Service) reportSilence(source wire.SourceID) {
	v := s.cfg.Store.View()
	for _, name := range copiesOf(v, source) {
		if to, err := s.cfg.Clusters.Get(v, name); err == nil {
			ctx, cancel := context.WithTimeout(s.cfg.Stopping, clusterTimeout)
			clusterpool.Groups(to).ReportSilence(ctx, s.cfg.Node, source)
			cancel()
		}
	}
}
