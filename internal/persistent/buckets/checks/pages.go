package checks

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
)

const (
	// recheckInterval is how long a finding outlasts a repair of which this agent has not learned.
	recheckInterval = time.Hour
	// handoverTimeout is how long calls wait for a standby to replace the member with a damaged page.
	handoverTimeout = time.Minute
	// syncTimeout is how long a check waits for its member. A node may learn last that its own member is synced.
	syncTimeout  = 10 * time.Second
	syncInterval = 100 * time.Millisecond
)

// damagedDatabases remembers the buckets in whose databases this agent has met a damaged page.
type damagedDatabases struct {
	mu    sync.Mutex
	notes map[wire.FrameDBID]pageNote // guarded by mu
}

type pageNote struct {
	created uint64 // the create index of the bucket, which a rebuild changes
	url     string // that of the active member, if the bucket has three copies
	// since is when the damage was first met, and at when it was last met.
	since, at time.Time
}

// isAbout reports whether a note is about the database that serves a bucket now.
func (n pageNote) isAbout(p *wire.PersistentInstance) bool {
	return n.created == p.CreateIndex && (!p.Layout().HasCopies || n.url == p.Status.URL)
}

func (d *damagedDatabases) noteOf(p *wire.PersistentInstance) (note pageNote, isDamaged bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	note, found := d.notes[p.ID]
	return note, found && note.isAbout(p)
}

func (d *damagedDatabases) add(p *wire.PersistentInstance) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.notes == nil {
		d.notes = map[wire.FrameDBID]pageNote{}
	}

	note, found := d.notes[p.ID]
	if !found || !note.isAbout(p) {
		note = pageNote{created: p.CreateIndex, url: p.Status.URL, since: time.Now()}
	}
	note.at = time.Now()
	d.notes[p.ID] = note
}

// forgetBefore keeps a note that was made during a check which began at start.
func (d *damagedDatabases) forgetBefore(id wire.FrameDBID, start time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.notes, func(other wire.FrameDBID, note pageNote) bool { return other == id && !note.at.After(start) })
}

// pages implements bodies.Pages and bodies.Standbys.
type pages struct {
	s  *Service
	id wire.FrameDBID
}

func (g pages) row() (*wire.PersistentInstance, bool) {
	if g.s.cfg.View == nil {
		return nil, false
	}
	return g.s.cfg.View().Persistent(g.id)
}

// NoteDamage ignores a late error of the database that a rebuild replaces.
func (g pages) NoteDamage() {
	if p, found := g.row(); found && !folders.IsBeingRebuilt(p) {
		g.s.damagedDatabases.add(p)
	}
}

func (g pages) HasDamage() bool {
	p, found := g.row()
	return found && g.s.hasDamagedDatabase(p)
}

func (g pages) HasStandbys() bool {
	p, found := g.row()
	return found && p.Layout().HasCopies
}

func (g pages) AwaitsStandby() bool {
	p, found := g.row()
	if !found {
		return false
	}
	if note, isNoted := g.s.damagedDatabases.noteOf(p); isNoted && time.Since(note.since) > handoverTimeout {
		return false
	}

	isIntactStandby := func(m wire.StorageMember) bool { return m.Complete && "mysql://"+m.Address != p.Status.URL }
	return slices.ContainsFunc(p.Members, isIntactStandby)
}

// CheckPages is the part of Check that reads the pages of this node's member of a bucket, if it has one.
// The member reports the damage that it finds.
func (s *Service) CheckPages(ctx context.Context, p *wire.PersistentInstance) (wire.BucketCheck, error) {
	report := wire.BucketCheck{Bucket: p.ID}
	own, isMember := copies.MemberOn(p, s.cfg.Node)
	if !isMember || s.cfg.Members == nil {
		return report, nil
	}

	// The pages of a member that is not synced may be torn until it has recovered.
	if !own.Synced && !s.awaitSynced(ctx, p.ID) {
		report.Incomplete = NotRead(own.Node, own.Reason)
		return report, ctx.Err()
	}

	stored, err := copies.Load(s.cfg.View(), p)
	if err != nil {
		return report, err
	}
	server, err := s.cfg.Members.Observe(ctx, galera.Folder{ID: p.ID, Identity: stored.Record.Identity})
	if err != nil {
		return report, err
	}

	err = server.Dir.Check(ctx)
	if _, isDamaged := errors.AsType[galera.DamageError](err); isDamaged {
		report.Replaced = 1
		return report, nil
	}
	return report, err
}

// NotRead is the text of wire.BucketCheck.Incomplete for a member whose pages were left out.
func NotRead(node wire.NodeName, reason string) string {
	return fmt.Sprintf("the database on %s was not read: %s", node, reason)
}

// awaitSynced reports whether this node's member becomes synced within syncTimeout.
func (s *Service) awaitSynced(ctx context.Context, id wire.FrameDBID) bool {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	for retry.Sleep(ctx, syncInterval) {
		if p, found := s.cfg.View().Persistent(id); found {
			if own, _ := copies.MemberOn(p, s.cfg.Node); own.Synced {
				return true
			}
		}
	}
	return false
}

func (s *Service) hasDamagedDatabase(p *wire.PersistentInstance) bool {
	_, isDamaged := s.damagedDatabases.noteOf(p)
	return isDamaged
}

// forgetDamagedDatabase follows a check of all pages that began at start, and has passed.
func (s *Service) forgetDamagedDatabase(p *wire.PersistentInstance, start time.Time) {
	s.damagedDatabases.forgetBefore(p.ID, start)
	if dir := s.cfg.Folders.Dir(p); dir != nil {
		dir.SetDamaged(false)
	}
}

// recheckDatabases reads all pages of the databases that a former agent, or this one long ago, found damaged.
func (s *Service) recheckDatabases(ctx context.Context) {
	for _, p := range s.cfg.View().PersistentInstances() {
		if s.cfg.IsIdle(p) && !s.hasDamagedDatabase(p) {
			continue
		}

		dir := s.cfg.Folders.Dir(p)
		note, isNoted := s.damagedDatabases.noteOf(p)
		if isNoted && dir != nil {
			dir.SetDamaged(true)
		}

		isDue := (isNoted && time.Since(note.at) > recheckInterval) || (!isNoted && dir != nil && dir.WasDamaged())
		if !isDue || !findings.Answers(p) {
			continue
		}

		start := time.Now()
		if s.cfg.Catalogs(ctx, p.ID, func(catalog bodies.Catalog) error { return catalog.CheckDatabase(ctx) }) == nil {
			s.forgetDamagedDatabase(p, start)
		}
	}
}

func (s *Service) databaseFindings() (list []wire.Finding) {
	for _, p := range s.cfg.View().PersistentInstances() {
		if !s.hasDamagedDatabase(p) || (pages{s, p.ID}).AwaitsStandby() {
			continue
		}

		f := findings.DamagedDatabase(p)
		if dir := s.cfg.Folders.Dir(p); dir != nil {
			if cure := dir.OwnerCure(); cure != "" {
				f.What = "the database of bucket " + string(p.ID) + " cannot open all its files"
				f.Remedy, f.Command = cure, ""
			}
		}
		list = append(list, f)
	}
	return list
}
