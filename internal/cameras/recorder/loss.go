package recorder

import (
	"fmt"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups"
	"github.com/framedb/framedb/internal/cameras/recording"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Each loss is counted, reported as a finding, and noted in the next segment of its source,
// which makes it a gap however short it is.

// recordLoss handles a segment that will never be stored whole.
func (r *Recorder) recordLoss(s *segment, reason loss, cause string) {
	source := s.folder.Source
	r.metrics.lost.WithLabelValues(string(reason)).Inc()
	r.noteLoss(source, s.written)
	r.reportLoss(source, "segments", cause, "Remove the cause. To bridge longer outages of an instance, raise ingest_spool_bytes.")
}

// recordMissed counts and reports the frames that a group has missed before the given ones.
func (r *Recorder) recordMissed(source wire.SourceID, list []groups.Frame) {
	for i := range list {
		switch f := &list[i]; {
		case f.Dropped > 0:
			r.metrics.lostFrames.Add(float64(f.Dropped))
			r.reportLoss(source, "frames", fmt.Sprintf("its group %s has dropped them, most recently %d", recorded.Group(source), f.Dropped),
				fmt.Sprintf("Up to %d frames wait for the recorder, as long as the cluster has room. Keep its owner running, and send bursts with the acknowledgement durable, or as a run.", recording.KeepLast))
		case f.Restarted:
			r.metrics.lost.WithLabelValues(string(lostRestart)).Inc()
			r.reportLoss(source, "an unknown number of frames", fmt.Sprintf("its group %s has restarted", recorded.Group(source)),
				"This follows a Redis that restarts empty, or a change of the source's cluster. Replicas keep the waiting frames.")
		}
	}
}

// recordOverflow counts and reports results that found their cluster's log full.
func (r *Recorder) recordOverflow(source wire.SourceID, cluster wire.ClusterName) {
	r.metrics.lost.WithLabelValues(string(lostLogFull)).Inc()
	r.reportLoss(source, "results", fmt.Sprintf("too many were waiting on cluster %s", cluster),
		"Keep the cluster's owner running, with free space in its data directory.")
}

// recordRefusal handles a camera that cannot be recorded now. It counts one segment for each
// length of a segment in which it is called.
func (r *Recorder) recordRefusal(source wire.SourceID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.losses[source] = true; time.Since(r.unrecorded[source]) >= length {
		r.unrecorded[source] = time.Now()
		r.metrics.lost.WithLabelValues(string(lostDiskFull)).Inc()
	}
}

// endRefusal reports whether a camera could not be recorded until now.
func (r *Recorder) endRefusal(source wire.SourceID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, refused := r.unrecorded[source]
	delete(r.unrecorded, source)
	return refused
}

func (r *Recorder) reportLoss(source wire.SourceID, what, cause, remedy string) {
	r.report(findingKey{"loss", string(source)}, lossReportTTL, wire.Finding{Grade: wire.GradeWrong, Source: source,
		What:   fmt.Sprintf("node %s has lost %s of the recording of %s: %s", r.cfg.Node, what, source, cause),
		Remedy: remedy, Command: "framedb recording list " + string(source)})
}

// noteLoss marks the first segment of a source that was not written before at.
func (r *Recorder) noteLoss(source wire.SourceID, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.waiting, func(s *segment) bool { return s.folder.Source == source && !s.taken && !s.written.Before(at) }); i >= 0 {
		r.waiting[i].afterLoss = true
	} else {
		r.losses[source] = true
	}
}
