package objectapi

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/transfer/backup"
)

const (
	// maxBackupWork limits the concurrent backups, restores and verifications requested from
	// an agent. Each uses up to 32 MiB for each of its backup.DefaultParallel transfers.
	maxBackupWork = 2
	// progressInterval is the interval between progress lines. If a job fails before the first
	// line, the response has an HTTP error status.
	progressInterval = 500 * time.Millisecond
)

// streamJob runs a long job and responds with wire.BackupLine lines. The job is canceled
// if the client disconnects or stops reading, or if the server stops. Finished work is
// kept, so a repeated request resumes it.
func streamJob[Report any](s *Service, c *gin.Context, name wire.BackupName, work func(context.Context, func(backup.Progress)) (Report, error)) (web.Reply, error) {
	return streamWork(s, s.backupWork, c, name, work)
}

// streamWork is like streamJob, for a job that counts against any budget.
func streamWork[Report any](s *Service, budget *web.Budget, c *gin.Context, name wire.BackupName, work func(context.Context, func(backup.Progress)) (Report, error)) (web.Reply, error) {
	reserved, err := budget.Take(1)
	if err != nil {
		return web.Reply{}, err
	}
	defer reserved.Release()
	ctx, cancel := context.WithCancelCause(c.Request.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.cfg.Stopping, func() {
		cancel(web.RetryableError(wire.CodeUnavailable, "the agent is stopping; repeat the request to resume"))
	})()
	out := &workStream{c: c, interval: s.ProgressEvery, last: wire.BackupProgress{Name: name}}
	report, err := withProgress(out, cancel, func() (Report, error) { return work(ctx, out.progress) })
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	line := wire.BackupLine[Report]{Result: &report}
	if err != nil {
		// A client that asks for lines gets the names of the bad objects however early the job has ended.
		isPartial := hasBadObjects(report)
		wantsNames := isPartial && c.GetHeader("Accept") == wire.MediaLines
		if err = backupError(err); !out.begun && !wantsNames {
			return web.Reply{}, err
		}
		failure := wire.FailureOf(s.cfg.Web.ToWire(c, err))
		line.Failure = &failure
		if failure.Code != wire.CodeCorrupt && !isPartial {
			line.Result = nil
		}
	}
	return web.Reply{Written: true}, out.write(line)
}

// hasBadObjects reports whether a restore or a verification has gone on behind some objects.
func hasBadObjects(report any) bool {
	switch r := report.(type) {
	case wire.RestoreReport:
		return r.Lost > 0
	case wire.VerifyReport:
		return r.Damaged > 0
	}
	return false
}

// workStream writes the response of a job.
type workStream struct {
	c        *gin.Context
	interval time.Duration
	begun    bool // used by one writer at a time

	mu   sync.Mutex
	last wire.BackupProgress // guarded by mu
}

// progress records each step of the job. It blocks only briefly.
func (w *workStream) progress(p backup.Progress) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.last = wire.BackupProgress{
		Name: w.last.Name, Objects: p.Objects, Bytes: p.Bytes, TotalObjects: p.TotalObjects, TotalBytes: p.TotalBytes, Moved: p.Transferred,
	}
}

func (w *workStream) latest() wire.BackupProgress {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// withProgress reports progress while f runs, and cancels f if the client stops reading.
func withProgress[Report any](w *workStream, cancel context.CancelCauseFunc, f func() (Report, error)) (Report, error) {
	done := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		if err := w.report(done); err != nil {
			cancel(err)
		}
	})
	defer reporter.Wait()
	defer close(done)
	return f()
}

// report writes the progress when it changes and at each heartbeat, until done is closed.
func (w *workStream) report(done <-chan struct{}) error {
	tick := time.NewTicker(w.interval)
	defer tick.Stop()
	var sent wire.BackupProgress
	var at time.Time
	for {
		select {
		case <-done:
			return nil
		case now := <-tick.C:
			p := w.latest()
			if p == sent && now.Sub(at) < web.Heartbeat {
				continue
			}
			if err := w.write(wire.BackupLine[struct{}]{Progress: &p}); err != nil {
				return err
			}
			sent, at = p, now
		}
	}
}

// write sends one line within web.StreamWriteTimeout.
func (w *workStream) write(line any) error {
	b, err := json.Marshal(line)
	if err != nil {
		return err
	}
	control := http.NewResponseController(web.Unwrap(w.c.Writer))
	control.SetWriteDeadline(time.Now().Add(web.StreamWriteTimeout))
	if !w.begun {
		w.begun = true
		h := w.c.Writer.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("X-Accel-Buffering", "no")
		web.StartBody(w.c, http.StatusOK, wire.MediaLines)
	}
	if _, err := w.c.Writer.Write(append(b, '\n')); err != nil {
		return err
	}
	return control.Flush()
}
