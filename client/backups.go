package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const framedbsPath = "/v1/framedbs"

// BackupTargets returns the backup destinations configured on the agent.
func (c *Client) BackupTargets(ctx context.Context) ([]wire.BackupTarget, error) {
	return doJSON[[]wire.BackupTarget](ctx, c, newRequest(http.MethodGet, "/v1/backup-targets"))
}

// Backups returns the backups of an instance at a target, oldest first. The instance need
// not exist any more. A cluster's name and the IDs of its members all select the same
// backups. The name of a set of buckets selects those of its members, one member after another.
//
// Errors: ErrNotFound (Field is "target" or "target.bucket"), ErrForbidden (Field names
// the target's file), ErrUnavailable.
func (c *Client) Backups(ctx context.Context, id wire.FrameDBID, target wire.BackupTargetName) ([]wire.Backup, error) {
	return doJSON[[]wire.Backup](ctx, c, backupsOf(http.MethodGet, id).with("target", string(target)))
}

// BackupsOfAllNodes is like [Client.Backups]. If the target is a directory, it appends the backups that
// only other nodes have in theirs.
//
// Errors: ErrConflict (a node is down, or cannot read its directory), those of Backups.
func (c *Client) BackupsOfAllNodes(ctx context.Context, id wire.FrameDBID, target wire.BackupTargetName) ([]wire.Backup, error) {
	return doJSON[[]wire.Backup](ctx, c, backupsOf(http.MethodGet, id).with("target", string(target)).with("all_nodes", "true"))
}

// DeleteBackup deletes a backup. Data shared with other backups is kept.
//
// Errors: ErrNotFound with Field "backup", those of Backups.
func (c *Client) DeleteBackup(ctx context.Context, id wire.FrameDBID, name wire.BackupName, target wire.BackupTargetName) error {
	_, err := c.send(ctx, backupsOf(http.MethodDelete, id).at(name).with("target", string(target)))
	return err
}

// CreateBackup backs up an instance through an agent and reports to progress, which may be
// nil. If the agent fails, another one continues. Repeating an interrupted backup does not
// upload the same data again.
//
// Errors: ErrAlreadyExists with Field "name", ErrNotFound with Field
// "framedb_id" or "keys", ErrCorrupt (an object is damaged), those of Backups.
func (c *Client) CreateBackup(ctx context.Context, id wire.FrameDBID, in wire.CreateBackup, progress func(wire.BackupProgress)) (wire.BackupReport, error) {
	if in.Name == "" {
		in.Name = wire.ManualBackup(time.Now())
	}
	report, cut, err := runJob[wire.BackupReport](ctx, c, backupsOf(http.MethodPost, id).json(in), progress)
	if !cut || !errors.Is(err, wire.ErrAlreadyExists) {
		return report, err
	}
	all, lerr := c.Backups(ctx, id, in.Target) // the interrupted attempt completed the backup
	for _, b := range all {
		if b.Name == in.Name {
			return wire.BackupReport{Backup: b}, nil
		}
	}
	return report, errors.Join(err, lerr)
}

// RestoreBackup writes the objects of a backup to the original instance or another one.
// Progress and retries are as for [Client.CreateBackup]. If objects are damaged or refused, all others
// are restored, and the error comes with a report that lists them.
//
// Errors: ErrNotFound with Field "backup", "to", "framedb_id" or "keys",
// ErrCorrupt, those of Backups.
func (c *Client) RestoreBackup(ctx context.Context, id wire.FrameDBID, name wire.BackupName, in wire.RestoreBackup, progress func(wire.BackupProgress)) (wire.RestoreReport, error) {
	report, _, err := runJob[wire.RestoreReport](ctx, c, backupsOf(http.MethodPost, id).at(name).sub("restore").json(in), progress)
	return report, err
}

// VerifyBackup has an agent read the whole backup and check its integrity.
//
// Errors: ErrCorrupt (the report lists the damaged objects), ErrNotFound with Field
// "backup", those of Backups.
func (c *Client) VerifyBackup(ctx context.Context, id wire.FrameDBID, name wire.BackupName, target wire.BackupTargetName, progress func(wire.BackupProgress)) (wire.VerifyReport, error) {
	in := wire.VerifyBackup{Target: target}
	report, _, err := runJob[wire.VerifyReport](ctx, c, backupsOf(http.MethodPost, id).at(name).sub("verify").json(in), progress)
	return report, err
}

func backupsOf(method string, id wire.FrameDBID) request {
	return newRequest(method, framedbsPath).at(id).sub("backups")
}

// runJob retries a long-running request until it succeeds, fails permanently, ctx ends, or
// RetryFor passes without progress. cut reports that an earlier attempt may have completed
// but its response was lost.
func runJob[Report any](ctx context.Context, c *Client, r request, progress func(wire.BackupProgress)) (report Report, cut bool, err error) {
	if r.err != nil {
		return report, false, r.err
	}
	pauses := newBackoff(c.cfg.RetryFor, maxPause)
	var record headway
	for {
		tries, after := 1, time.Duration(0)
		agent, err := c.agents.current(ctx)
		if err == nil {
			var reached wire.BackupProgress
			var shouldRetry bool
			report, reached, err = runJobAt[Report](ctx, c, agent, r, progress)
			if err == nil {
				return report, cut, nil
			}
			if shouldRetry, after = retryable(err); !shouldRetry && ctx.Err() == nil {
				return report, cut, err
			}
			cut = cut || mayHaveApplied(err)
			if record.note(reached) {
				pauses = newBackoff(c.cfg.RetryFor, maxPause)
			}
			c.log.Info("long-running request interrupted", "path", r.path, "agent", agent.addr, "err", err)
			tries = c.agents.markFailed(ctx, agent, err)
		}
		if !pauses.next(ctx, tries, after) {
			return report, cut, callError(ctx, err, false) // a new call resumes the job
		}
	}
}

// maxSetbacks is how many attempts in a row may count as progress without getting further than an earlier one.
const maxSetbacks = 3

// headway is how far the attempts at a job have come. Each begins at the start, so one that always
// fails at the same object shows progress each time.
type headway struct {
	objects, bytes int64
	setbacks       int
}

// note reports whether an attempt counts as progress.
func (h *headway) note(reached wire.BackupProgress) bool {
	switch {
	case reached.Objects > h.objects || reached.Bytes > h.bytes:
		*h = headway{objects: max(h.objects, reached.Objects), bytes: max(h.bytes, reached.Bytes)}
		return true
	case reached.Objects == 0 && reached.Bytes == 0:
		return false
	}

	h.setbacks++
	return h.setbacks <= maxSetbacks
}

// runJobAt makes one attempt at one agent, and returns its last progress.
func runJobAt[Report any](ctx context.Context, c *Client, a *agent, r request, progress func(wire.BackupProgress)) (report Report, reached wire.BackupProgress, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dead := time.AfterFunc(c.maxSilence, cancel) // agents send a heartbeat every 15 s
	defer dead.Stop()
	req, err := http.NewRequestWithContext(ctx, r.method, r.url(a.base), bytes.NewReader(r.body))
	if err != nil {
		return report, reached, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	req.Header.Set("Content-Type", r.media)
	req.Header.Set("Accept", wire.MediaLines)
	res, err := a.do(req)
	if err != nil {
		return report, reached, newTransportError(a.addr, err)
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return report, reached, errorOfResponse(a, res)
	}
	lines := json.NewDecoder(res.Body)
	for {
		var line wire.BackupLine[Report]
		if err := lines.Decode(&line); err != nil {
			return report, reached, &transportError{addr: a.addr, err: err, sent: true}
		}
		dead.Reset(c.maxSilence)
		if line.Result != nil {
			report = *line.Result
		}
		switch {
		case line.Failure != nil:
			e := line.Failure.Error
			e.RetryAfter = time.Duration(line.Failure.RetryAfterMS) * time.Millisecond
			return report, reached, &e
		case line.Result != nil:
			return report, reached, nil
		case line.Progress != nil:
			reached = *line.Progress
			if progress != nil {
				progress(*line.Progress)
			}
		}
	}
}
