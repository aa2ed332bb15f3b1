package buckets

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/storage/startfault"
)

const (
	// damagedFile is empty. It makes the next agent check the database, which the one before found damaged.
	damagedFile = "database-damaged"
	// recheckInterval is how long a finding outlasts a repair of which this agent has not learned.
	recheckInterval = time.Hour
)

// damagedDatabases remembers the buckets in whose databases this agent has met a damaged page.
type damagedDatabases struct {
	mu    sync.Mutex
	notes map[wire.FrameDBID]pageNote // guarded by mu
}

type pageNote struct {
	created uint64 // the create index of the bucket, which a rebuild changes
	at      time.Time
}

func (d *damagedDatabases) noteOf(p *wire.PersistentInstance) (note pageNote, isDamaged bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	note, found := d.notes[p.ID]
	return note, found && note.created == p.CreateIndex
}

func (d *damagedDatabases) add(p *wire.PersistentInstance) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.notes == nil {
		d.notes = map[wire.FrameDBID]pageNote{}
	}
	d.notes[p.ID] = pageNote{created: p.CreateIndex, at: time.Now()}
}

// forgetBefore keeps a note that was made during a check which began at start.
func (d *damagedDatabases) forgetBefore(id wire.FrameDBID, start time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.notes, func(other wire.FrameDBID, note pageNote) bool { return other == id && !note.at.After(start) })
}

// pages implements bodies.Pages.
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
	if p, found := g.row(); found && !IsBeingRebuilt(p) {
		g.s.damagedDatabases.add(p)
	}
}

func (g pages) HasDamage() bool {
	p, found := g.row()
	return found && g.s.hasDamagedDatabase(p)
}

func (s *Service) hasDamagedDatabase(p *wire.PersistentInstance) bool {
	_, isDamaged := s.damagedDatabases.noteOf(p)
	return isDamaged
}

// forgetDamagedDatabase follows a check of all pages that began at start, and has passed.
func (s *Service) forgetDamagedDatabase(p *wire.PersistentInstance, start time.Time) {
	s.damagedDatabases.forgetBefore(p.ID, start)
	if dir := s.Dir(p); dir != nil {
		dir.setDamaged(false)
	}
}

// setDamaged reports no failure, because the next read of the damaged page finds it again.
func (d *Dir) setDamaged(isDamaged bool) {
	path := filepath.Join(d.path, damagedFile)
	switch {
	case d.wasDamaged() == isDamaged, d.Probe() != nil, d.checkOwner() != nil:
	case isDamaged:
		_ = os.WriteFile(path, nil, 0o600)
	default:
		_ = os.Remove(path)
	}
}

func (d *Dir) wasDamaged() bool {
	_, err := os.Stat(filepath.Join(d.path, damagedFile))
	return err == nil
}

// ownerCure returns the remedy if the agent cannot open a file of the database, or "". MariaDB reports
// such a table as it does a damaged one.
func (d *Dir) ownerCure() string {
	return startfault.OwnerCure(filepath.Join(d.path, databaseFolder)) + startfault.OwnerCure(filepath.Join(d.path, SQLiteFolder))
}

// recheckDatabases reads all pages of the databases that a former agent, or this one long ago, found damaged.
func (s *Service) recheckDatabases(ctx context.Context) {
	for _, p := range s.cfg.View().PersistentInstances() {
		if s.IsIdle(p) && !s.hasDamagedDatabase(p) {
			continue
		}

		dir := s.Dir(p)
		note, isNoted := s.damagedDatabases.noteOf(p)
		if isNoted && dir != nil {
			dir.setDamaged(true)
		}

		isDue := (isNoted && time.Since(note.at) > recheckInterval) || (!isNoted && dir != nil && dir.wasDamaged())
		if !isDue || !findings.Answers(p) {
			continue
		}

		start := time.Now()
		if s.Catalog(ctx, p.ID, func(catalog bodies.Catalog) error { return catalog.CheckDatabase(ctx) }) == nil {
			s.forgetDamagedDatabase(p, start)
		}
	}
}

func (s *Service) databaseFindings() (list []wire.Finding) {
	for _, p := range s.cfg.View().PersistentInstances() {
		if !s.hasDamagedDatabase(p) {
			continue
		}

		f := findings.DamagedDatabase(p)
		if dir := s.Dir(p); dir != nil {
			if cure := dir.ownerCure(); cure != "" {
				f.What = "the database of bucket " + string(p.ID) + " cannot open all its files"
				f.Remedy, f.Command = cure, ""
			}
		}
		list = append(list, f)
	}
	return list
}
