package persistent

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// If a spec cannot be applied or a server keeps dying, retries back off exponentially from
// firstPause to longestPause.
const (
	firstPause   = time.Second
	longestPause = time.Minute
	// stableAfter is how long a server must run before the backoff resets.
	stableAfter = 5 * time.Minute
	// passwordOverlap is how long the old password stays valid after a change, if the database
	// supports two passwords.
	passwordOverlap = time.Minute
	// backupPause is the delay before a failed backup is retried.
	backupPause = 10 * time.Minute
)

// Input is the input of MakePlan.
type Input struct {
	Now time.Time
	Row wire.PersistentInstance
	// Changing says that the database may still have the former password.
	Changing bool
	// Bound means that the servers and their data are tied to one node.
	Bound  bool
	Folder Folder
	Seen   Observation
	Past   Past
	// Backup is the backup state, if the instance has a backup plan.
	Backup BackupState
}

// Observation is the state observed in one round.
type Observation struct {
	// Err is set if the observation failed.
	Err error
	deploy.Storage
	// AskErr is the error from probing a running server. On success, Engine and Version are
	// set.
	AskErr error
}

// responds reports whether a server is running and accepts the login.
func (o *Observation) responds() bool { return o.Running && o.AskErr == nil }

// Past records earlier actions. It is kept in memory, so a restarted agent repeats them
// once.
type Past struct {
	// Applied is the last generation that the driver applied, Tried the last that it
	// attempted, and Prepared the last for which Prepare succeeded.
	Applied, Tried, Prepared uint64
	// Failure is why the last Apply or Prepare failed.
	Failure string
	// diskRefused says that the cause of Failure is a disk that is full, read-only or another user's.
	diskRefused bool
	// hasCure says that Failure names a remedy which loses nothing.
	hasCure bool
	// AppliedAt is the time of the last attempt, and Pause the backoff after it.
	AppliedAt time.Time
	Pause     time.Duration
	// Overlap is when the database began to accept two passwords, or zero.
	Overlap time.Time
	// BackupFailedAt is zero when the last backup did not fail.
	BackupFailedAt time.Time
}

// BackupState is the state of an instance's backups.
type BackupState struct {
	Running bool
	Due     bool
	// Err is set if the backup plan cannot be used.
	Err error
	// Ended is the result of the last backup, until it has been reported.
	Ended *backupResult
}

// backupResult is the result of a backup.
type backupResult struct {
	name string    // of the backup; empty when none was made
	at   time.Time // the start time; later writes may be missing
	err  error     // if name is set, the error from pruning
}

// succeeded reports whether the backup succeeded, even if pruning failed.
func (e *backupResult) succeeded() bool { return e.name != "" }

// Action is one step of a plan.
type Action interface {
	// String describes the action in a few words.
	String() string
}

// Apply asks the driver to apply the spec and the password.
type Apply struct{}

// Prepare creates the missing database and tables.
type Prepare struct{}

// Stop ends a server whose files are gone.
type Stop struct{}

// BackUp starts a backup.
type BackUp struct{}

// Purge removes the instance's servers and data, then its row.
type Purge struct{}

func (Apply) String() string   { return "deploy its servers" }
func (Prepare) String() string { return "prepare its database" }
func (Stop) String() string    { return "stop its server" }
func (BackUp) String() string  { return "back it up" }
func (Purge) String() string   { return "remove it" }

// Plan holds the actions to take and the status to report.
type Plan struct {
	Actions []Action
	Report  wire.StorageStatus
	// advisesRepair says that the reason in Report may be damage of the database.
	advisesRepair bool
}

// MakePlan is the pure function that decides the actions and the report of a round.
func MakePlan(in Input) Plan {
	p := planner{Input: in}
	switch {
	case in.Row.Status.Phase == wire.PhaseRemoving:
		p.do(Purge{})
		return Plan{Actions: p.actions, Report: in.Row.Status}
	case in.Folder.taken != "":
		return Plan{Report: p.serverlessStatus(in.Folder.taken)}
	case in.Folder.paused != "":
		return Plan{Report: p.serverlessStatus(in.Folder.paused)}
	case p.wantsSetAside():
		p.do(SetAside{})
		return Plan{Actions: p.actions, Report: p.unobservedStatus("its database is being rebuilt")}
	case in.Seen.Err != nil: // never act on a failed observation
		return Plan{Report: p.unobservedStatus(fmt.Sprintf("its state could not be observed: %v", in.Seen.Err))}
	case isForeign(&in.Row, in.Seen.Data): // not even its password may change
		return Plan{Report: p.foreignStatus()}
	case p.lostDatabase():
		if in.Seen.Running {
			p.do(Stop{})
		}
		return Plan{Actions: p.actions, Report: p.lostStatus()}
	}
	if p.wantsApply() && !p.vanished() && p.applyIsDue() {
		p.do(Apply{})
	}
	if in.Seen.responds() && p.isApplied() && !p.prepared() {
		p.do(Prepare{})
	}
	report := p.report()
	if report.Phase == wire.PhaseReady && in.Backup.Due && !in.Backup.Running && in.Now.Sub(in.Past.BackupFailedAt) >= backupPause {
		p.do(BackUp{})
	}
	return Plan{Actions: p.actions, Report: report, advisesRepair: p.advisesRepair}
}

type planner struct {
	Input
	actions       []Action
	advisesRepair bool
}

func (p *planner) do(a Action) { p.actions = append(p.actions, a) }

// wantsApply reports whether the observed state differs from the desired state.
func (p *planner) wantsApply() bool {
	return !p.Seen.Exists || p.Seen.NeedsApply || !p.isApplied() ||
		errors.Is(p.Seen.AskErr, wire.ErrForbidden) || p.overlapIsOver()
}

func (p *planner) overlapIsOver() bool {
	return !p.Changing && !p.Past.Overlap.IsZero() && p.Now.Sub(p.Past.Overlap) >= passwordOverlap
}

// vanished reports whether an instance that used to be ready no longer exists. The
// instance is not recreated, because an empty database would hide the data loss.
func (p *planner) vanished() bool {
	return !p.Seen.Exists && p.Row.Status.Phase != wire.PhaseCreating
}

// whyVanished returns the reason with its remedy. A node-bound instance may reappear with
// its disk; any other instance was deleted.
func (p *planner) whyVanished() string {
	// Only the database knows the bodies in a store, so a removal that has to delete them would never end.
	// But --keep-data is refused until a removal has begun.
	if p.Bound && p.Row.Bodies != nil {
		return fmt.Sprintf("nothing is left of it on %s: put its database back, which may be in storage/.set-aside-%s-TIME there. "+
			"Otherwise begin its removal with framedb bucket remove %[2]s --wait 0s, and end it with framedb bucket remove %[2]s --keep-data. "+
			"Create it again, and restore a backup. Its former large objects stay in the folder %[2]s.%s until you delete that",
			p.Row.Status.Owner, p.Row.ID, p.Row.Bodies.Identity)
	}
	if p.Bound {
		return fmt.Sprintf("nothing is left of it on %s: restore its files from a backup, or remove and recreate it", p.Row.Status.Owner)
	}
	return "nothing is left of it: it was deleted outside FrameDB, with its data; remove and recreate it, from a backup if there is one"
}

// applyIsDue reports whether Apply may run: immediately for a new generation, otherwise after the
// backoff.
func (p *planner) applyIsDue() bool {
	return p.Past.Tried != p.Row.Generation || p.Now.Sub(p.Past.AppliedAt) >= p.Past.Pause
}

// withAttempt returns p updated for an attempt to apply the generation.
func (p Past) withAttempt(now time.Time, generation uint64) Past {
	switch {
	case p.Tried != generation || now.Sub(p.AppliedAt) > stableAfter:
		p.Pause = firstPause
	default:
		p.Pause = min(2*p.Pause, longestPause)
	}
	p.Tried, p.AppliedAt = generation, now
	return p
}

func (p *planner) report() wire.StorageStatus {
	s := p.Row.Status
	s.Reason = strings.Join(p.problems(), "; ")
	s.Phase = phase(s.Phase, s.Reason == "")
	s.Ready, s.Node, s.Socket = p.Seen.Ready, p.Seen.Node, p.Seen.Socket
	if !p.Seen.responds() {
		s.Ready.TiDB = 0
	}
	switch {
	case p.Seen.Engine == wire.EngineSQLite:
		s.URL = (&url.URL{Scheme: string(wire.EngineSQLite), Path: p.Seen.File}).String()
	case p.Seen.Running:
		s.URL = "mysql://" + net.JoinHostPort(p.Seen.Host, strconv.Itoa(p.Seen.Port))
	}
	if e := p.Row.External; e != nil && e.Fallbacks == "" {
		s.AddressReason = "" // from the time when it had several addresses
	}
	if p.Seen.Engine != "" {
		s.Engine, s.Version = p.Seen.Engine, p.Seen.Version
	}
	if s.Reason == "" && p.isApplied() && p.prepared() {
		s.ObservedGeneration, s.Adoption = p.Row.Generation, ""
	}
	s.InFolder = p.Folder.HasDatabase && (s.InFolder || p.Seen.Data.Place != "")
	p.reportBackup(&s)
	return s
}

func (p *planner) reportBackup(s *wire.StorageStatus) {
	switch end := p.Backup.Ended; {
	case p.Row.Backup == nil:
		s.BackupReason = ""
	case p.Backup.Err != nil:
		s.BackupReason = wire.AsError(p.Backup.Err).Message
	case end != nil && !end.succeeded():
		s.BackupReason = fmt.Sprintf("the backup that began at %s failed: %v", end.at.UTC().Format(time.RFC3339), end.err)
	case end != nil:
		s.LastBackup, s.LastBackupAt, s.BackupReason = end.name, end.at.UTC(), ""
		if end.err != nil {
			s.BackupReason = end.err.Error()
		}
	}
}

// problems returns the user-facing reasons why the instance is not ready.
func (p *planner) problems() []string {
	var all []string
	never := p.Row.Status.ObservedGeneration == 0
	switch seen := &p.Seen; {
	case p.vanished():
		all = append(all, p.whyVanished())
	case p.Past.Failure != "" && !(p.isApplied() && p.prepared() && seen.responds()):
		all = append(all, p.withRebuildHint(p.Past.Failure))
	case !seen.Exists:
		all = append(all, "it is being created")
	case p.Folder.Missing != "": // an older bucket's database is outside its folder, and goes on running
		all = append(all, p.whyFolderIsMissing())
	case seen.Reason != "":
		all = append(all, seen.Reason)
	case !seen.Running:
		all = append(all, "its server is not running")
	case errors.Is(seen.AskErr, wire.ErrForbidden) && p.Changing && !p.isApplied():
		all = append(all, "its password is being changed")
	case errors.Is(seen.AskErr, wire.ErrForbidden):
		all = append(all, "its server refuses the password that FrameDB has: set the right one")
	case seen.AskErr != nil:
		all = append(all, fmt.Sprintf("its server is running but does not answer yet: %v", seen.AskErr))
	case never && !p.isApplied():
		all = append(all, "it is being created")
	case never && !p.prepared():
		all = append(all, "its database is being prepared")
	}
	return all
}

// isApplied reports whether the current generation has been applied. prepared reports
// whether the database has been prepared for that generation.
func (p *planner) isApplied() bool { return p.Past.Applied == p.Row.Generation }
func (p *planner) prepared() bool  { return p.Past.Prepared == p.Row.Generation }

// unobservedStatus returns the previous status, marked as unhealthy for the given reason.
func (p *planner) unobservedStatus(reason string) wire.StorageStatus {
	s := p.Row.Status
	s.Reason = reason
	s.Phase = phase(s.Phase, false)
	return s
}

// Crashed returns the report for an instance whose actor crashed. It keeps the last
// observation.
func Crashed(row wire.PersistentInstance, reason string) wire.StorageStatus {
	return (&planner{Input: Input{Row: row}}).unobservedStatus(reason)
}

// phase returns the next phase. An instance stays in PhaseCreating until it is first
// healthy.
func phase(old wire.Phase, healthy bool) wire.Phase {
	switch {
	case healthy:
		return wire.PhaseReady
	case old == wire.PhaseCreating, old == wire.PhaseRemoving:
		return old
	}
	return wire.PhaseDegraded
}
