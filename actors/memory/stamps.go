package memory

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/newest"
)

const (
	// stampInterval is the least time between two stamps. It exceeds the second that Redis may need to sync its backup.
	stampInterval = 2 * time.Second
	// stampsAfterChange is how many stamps make a copy that lacks a change provably older.
	stampsAfterChange = newest.Tolerance + 1
	// noteInterval is the least time between two routine notes of a stamp in Raft.
	noteInterval = time.Minute
)

// stamper dates the data of a cluster with backup, and notices when the cluster has gone back to
// older data. DESIGN.md explains its rules. Its methods do no I/O.
type stamper struct {
	master Member // as last seen, with the stamp and the change that were written since
	owed   int    // how many stamps the latest change still needs
	// shared is the latest stamp that a majority has had, and written the time of the latest attempt.
	shared         uint64
	written, noted time.Time
	// compared is the run ID of the master that had the shared stamp, and emptied that of a master
	// whose loss of all data is already reported.
	compared, emptied string
	// wasDown says that no member answered at some time since the last master, and gaveUp that the
	// node of that master was removed afterwards.
	wasDown, gaveUp bool
}

// review updates the status, and returns the master if a stamp is due, with that stamp.
func (s *stamper) review(in *Input, status *wire.ClusterStatus) (*Member, deploy.Stamp) {
	record := newest.RecordOf(&in.Cluster)
	if !in.Cluster.Backup {
		if record.ExpectsStamp() {
			status.Stamp = record.NextEra() // leftover files must not win if backup returns
		}
		*s = stamper{}
		return nil, deploy.Stamp{}
	}

	s.wasDown = s.wasDown || (in.Seen.Err == nil && !slices.ContainsFunc(in.Seen.Members, func(m Member) bool { return m.Answers() }))
	s.gaveUp = s.gaveUp || (s.wasDown && in.masterRemoved)

	master := workingMaster(&in.Cluster, &in.Seen)
	if master == nil || master.stampErr != nil {
		return nil, deploy.Stamp{}
	}

	if s.gaveUp && master.Info.Origin.RunID != s.emptied {
		status.PartialLoss = partialLoss(in.Now, wire.LossForced, master.ID)
	}
	s.wasDown, s.gaveUp = false, false

	// An outdated master may accept writes until a newer backup replaces it. Only this owner's memory
	// shows that, so the loss goes unreported if the owner restarts or changes meanwhile.
	number := record.Number(master.stamp)
	if s.master.acceptsWrites() && s.master.Info.Origin.RunID != master.Info.Origin.RunID && newest.IsOlder(record.Number(s.master.stamp), number) {
		status.PartialLoss = partialLoss(in.Now, wire.LossOutdatedMaster, master.ID)
	}
	s.follow(master)
	if !in.Seen.majorityShares(master, in.Cluster.Replicas) {
		return nil, deploy.Stamp{}
	}

	if (number == 0 && record.ExpectsStamp()) || newest.IsOlder(number, max(record.Noted, s.shared)) {
		// A master that was compared can lose only its stamp, as by FUNCTION FLUSH.
		if run := master.Info.Origin.RunID; run != s.compared && run != s.emptied {
			status.PartialLoss = partialLoss(in.Now, wire.LossOlderData, master.ID)
		}
		status.Stamp = record.NextEra()
		return nil, deploy.Stamp{}
	}
	s.shared, s.compared = number, master.Info.Origin.RunID

	s.note(in.Now, record, status)
	if number <= record.EraStart() {
		s.owed = stampsAfterChange
	}
	if s.owed == 0 || in.Now.Sub(s.written) < stampInterval || in.Handover != nil || in.Seen.failingOver() {
		return nil, deploy.Stamp{}
	}

	s.written = in.Now
	return master, deploy.Stamp{Created: record.Created, Number: max(number, record.EraStart()) + 1}
}

// follow remembers the master. What a new master has changed is unknown, so it needs stamps too.
func (s *stamper) follow(master *Member) {
	if master.Info.Origin.RunID != s.master.Info.Origin.RunID || master.Info.changes != s.master.Info.changes {
		s.owed = stampsAfterChange
	}
	s.master = *master
}

// note puts the shared stamp into the status: an era's first at once, and later ones rarely.
func (s *stamper) note(now time.Time, record newest.Record, status *wire.ClusterStatus) {
	const busyLead = uint64(noteInterval / stampInterval)

	switch {
	case s.shared <= record.Noted:
	case !record.ExpectsStamp():
		status.Stamp = s.shared
	case now.Sub(s.noted) >= noteInterval && (s.owed == 0 || s.shared-record.Noted >= busyLead):
		status.Stamp, s.noted = s.shared, now
	}
}

// wrote records a stamp that Redis has accepted. Redis counts it as one change.
func (s *stamper) wrote(stamp deploy.Stamp) {
	s.owed--
	s.master.stamp = stamp
	s.master.Info.changes++
}

// majorityShares reports whether most of the members are in sync with the master, and have its stamp.
func (o *Observation) majorityShares(master *Member, members int) bool {
	count := 1
	for i := range o.Members {
		if m := &o.Members[i]; m.inSync(master.redis()) && m.stampErr == nil && m.stamp == master.stamp {
			count++
		}
	}
	return 2*count > members
}

// acceptsWrites reports whether m is a master that needs no replica, or has one.
func (m *Member) acceptsWrites() bool {
	return m.reportsMaster() && (m.Info.Online > 0 || m.Info.Settings.Others[minReplicasName] == "0")
}

func partialLoss(now time.Time, cause wire.LossCause, master wire.FrameDBID) wire.PartialLoss {
	return wire.PartialLoss{At: now.UTC().Truncate(time.Second), Cause: cause, Master: master} // equal to its stored form
}

// stamp writes a stamp if one is due. It returns when the next round should begin at the latest, or 0.
func (w *worker) stamp(ctx context.Context, in *Input, plan *Plan) time.Duration {
	if plan.Report.Status.ForcedMaster != "" || plan.pausesWrites() {
		return 0
	}

	s := &w.cfg.Record.stamper
	if master, stamp := s.review(in, &plan.Report.Status); master != nil && w.mayAct(ctx) == nil {
		// A full Redis refuses the stamp. That is no problem of the cluster.
		if err := newest.Write(ctx, w.cfg.Record.conns.At(master.redis()), stamp); err != nil {
			w.cfg.Logger.Debug("the data was not stamped", "cluster", w.cfg.Cluster, "err", err)
			return 0
		}
		s.wrote(stamp)
		return stampInterval
	}

	if s.owed > 0 {
		return stampInterval
	}
	return 0
}

func (p *Plan) pausesWrites() bool {
	for _, a := range p.Actions {
		switch a.(type) {
		case Failover, KeepPaused:
			return true
		}
	}
	return false
}
