package folders

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
)

// Raft says which node of a deployment has a bucket, but another deployment may have adopted its folder.
// So the folder decides, by its lock and its claim.

// verdictAge is how long calls rely on one look at a folder.
const verdictAge = time.Second

// verdict is the result of the last look at a folder.
type verdict struct {
	err error
	at  time.Time
	// isLooking says that the next look has begun.
	isLooking bool
}

// ownership is what a Service knows of the owners of its folders.
type ownership struct {
	locks    folderLocks
	receipts receipts
	verdicts sync.Map   // of folder to verdict
	writing  sync.Mutex // held while a description or a receipt is written
}

// self returns a claim of this agent, without its turn.
func (s *Service) self() claim {
	self := claim{Node: s.cfg.Node}
	if s.cfg.Deployment != nil {
		self.Deployment = s.cfg.Deployment()
	}
	return self
}

// HoldFolder locks the folder of a bucket, or returns an ErrUnavailable if that is another agent's. The
// owner calls it before each step, and leaves the folder and its database alone after an error.
func (s *Service) HoldFolder(p *wire.PersistentInstance) error {
	dir := s.Dir(p)
	if dir == nil {
		return nil
	}

	err := s.hold(p, dir.path)
	if err == nil {
		if isMarked, _ := dir.HasMarker(); isMarked { // a missing folder has a reason of its own
			s.locks.take(dir.path)
		}
		err = s.checkLock(p, dir.path)
		if err != nil {
			s.yield(dir.path)
		}
	}

	s.verdicts.Store(dir.path, verdict{err: err, at: time.Now()})
	return err
}

// yield remembers that an agent of data format 7 has the folder. It writes no claim, so only its lock
// shows it, and that is gone while it restarts for its upgrade.
func (s *Service) yield(folder string) {
	s.writing.Lock()
	defer s.writing.Unlock()

	found, err := readClaim(folder)
	if err == nil && found.Deployment == "" && s.receipts.read(folder).Turn == 0 {
		_ = s.receipts.write(folder, receipt{HasYielded: true}) // the next round tries again
	}
}

// hold gives up the lock of a folder that names a later adopter, who needs it.
func (s *Service) hold(p *wire.PersistentInstance, folder string) error {
	found, isDisplaced := s.laterClaim(p, folder)
	if !isDisplaced || mayTakeOver(p, found) {
		return nil
	}

	s.locks.release(folder)
	return s.adoptedError(p, folder, found)
}

// mayTakeOver reports whether a bucket that was never ready is meant to get a folder without a receipt.
// It is created again on its external database, or an agent of data format 7 has begun its adoption.
func mayTakeOver(p *wire.PersistentInstance, found claim) bool {
	if !IsNew(p) || p.Status.Phase == wire.PhaseRemoving {
		return false
	}
	if p.Status.Adoption == "" {
		return p.External != nil
	}
	return found.Deployment == ""
}

// CheckOwner returns an ErrUnavailable if the folder of a bucket on this node is another agent's.
// It is cheap enough for each call, because it looks at the folder once in a second.
func (s *Service) CheckOwner(p *wire.PersistentInstance) error {
	dir := s.Dir(p)
	if dir == nil {
		return nil
	}

	var err error
	look := func() {
		err = dir.CheckOwner()
		s.verdicts.Store(dir.path, verdict{err: err, at: time.Now()})
	}

	stored, found := s.verdicts.Load(dir.path)
	if !found {
		look()
		return err
	}

	// One caller at a time looks again, so a disk that hangs does not stop all who need only the database.
	last := stored.(verdict)
	isFresh := last.isLooking || time.Since(last.at) < verdictAge
	if isFresh || !s.verdicts.CompareAndSwap(dir.path, last, verdict{err: last.err, isLooking: true}) {
		return last.err
	}

	if s.disk.Do(context.Background(), look) != nil {
		return last.err
	}
	return err
}

// checkFolder is like CheckOwner, but always looks.
func (s *Service) checkFolder(p *wire.PersistentInstance, folder string) error {
	if found, isDisplaced := s.laterClaim(p, folder); isDisplaced {
		return s.adoptedError(p, folder, found)
	}
	return s.checkLock(p, folder)
}

// ProbeDescription returns an error if the folder has a description that cannot be read.
func (d *Dir) ProbeDescription() error {
	_, err := readClaim(d.path)
	return d.explain(err)
}

// laterClaim returns the claim in a folder, and whether that is from a later adopter. A description
// that cannot be read names nobody.
func (s *Service) laterClaim(p *wire.PersistentInstance, folder string) (found claim, isLater bool) {
	found, _ = readClaim(folder)
	self := s.self()
	if found.Deployment == "" && s.receipts.read(folder).HasYielded {
		return found, true
	}
	if !found.namesOther(self) || s.isOutdated(found, folder) {
		return found, false
	}
	return found, found.displaces(self, s.receipts.read(folder).claimFor(p.CreateIndex))
}

// isOutdated reports whether a description of data format 7 may be from before the last adoption. Raft has
// decided between its own nodes, and an adopter could not write to a read-only disk.
func (s *Service) isOutdated(found claim, folder string) bool {
	if found.Deployment != "" {
		return false
	}

	if s.cfg.View != nil {
		if _, isKnown := s.cfg.View().Node(found.Node); isKnown {
			return true
		}
	}
	why, _ := WhyUnwritable(folder)
	return why != ""
}

func (s *Service) checkLock(p *wire.PersistentInstance, folder string) error {
	if !s.locks.isTaken(folder) {
		return nil
	}
	return wire.Errorf(wire.CodeUnavailable, "another agent has locked the folder %s, so node %s leaves it alone. %s; or stop the other agent",
		folder, s.cfg.Node, remedyForTaken(p))
}

func (s *Service) adoptedError(p *wire.PersistentInstance, folder string, found claim) error {
	adopter := fmt.Sprintf("node %.64q", found.Node)
	if found.Deployment != s.self().Deployment {
		adopter += " of another deployment"
	}

	return wire.Errorf(wire.CodeUnavailable, "%s has adopted the folder %s, so this agent leaves it alone. %s. "+
		"To take it back with all its objects, stop the other agent, and run framedb bucket adopt %s --node %s",
		adopter, folder, remedyForTaken(p), p.ID, s.cfg.Node)
}

func remedyForTaken(p *wire.PersistentInstance) string {
	return fmt.Sprintf("To forget the bucket here, run framedb bucket remove %s --keep-data, which deletes nothing", p.ID)
}

// HasLost reports whether p is a bucket of this node whose folder names a later adopter. p may be nil.
func (s *Service) HasLost(p *wire.PersistentInstance) bool {
	if p == nil || s.Dir(p) == nil {
		return false
	}

	_, isDisplaced := s.laterClaim(p, s.Dir(p).path)
	return isDisplaced
}

// BeginAdoption gives a folder to the bucket that is proposed next, and changes nothing in the folder.
// former is the bucket that will be replaced, or nil.
//
// Errors: ErrUnavailable.
func (s *Service) BeginAdoption(f Folder, former *wire.PersistentInstance) error {
	if former != nil && s.Dir(former) != nil && !s.HasLost(former) {
		return nil // it has the folder already
	}

	s.writing.Lock()
	defer s.writing.Unlock()

	found, err := readClaim(f.path)
	if err != nil {
		return f.Unreadable(err)
	}

	next := receipt{claim: found.followedBy(s.self(), s.receipts.read(f.path).claim), After: s.cfg.View().Index()}
	if err := s.receipts.write(f.path, next); err != nil {
		return wire.Errorf(wire.CodeUnavailable, "node %s cannot note the adoption in its data directory: %v", s.cfg.Node, err)
	}
	return nil
}

// ClaimFolder locks the folder of a bucket, and renews its description with this agent's claim. It does
// nothing if the folder is missing or another agent's. A full or read-only disk refuses the description,
// and must still be read, so the next round just tries again.
func (s *Service) ClaimFolder(p *wire.PersistentInstance) {
	dir := s.Dir(p)
	if dir == nil || s.HoldFolder(p) != nil {
		return
	}
	if isMarked, _ := dir.HasMarker(); !isMarked {
		return
	}

	if err := s.writeClaim(p, dir); err != nil && s.cfg.Logger != nil {
		s.cfg.Logger.Debug("the description of a bucket could not be written", "framedb_id", p.ID, "err", err)
	}
}

func (s *Service) writeClaim(p *wire.PersistentInstance, dir *Dir) error {
	s.writing.Lock()
	defer s.writing.Unlock()

	found, err := readClaim(dir.path)
	if err != nil {
		return err
	}
	mine := found.followedBy(s.self(), s.receipts.read(dir.path).claim)

	// Either file is enough for the next start, so a disk that refuses one does not hold up the other.
	return errors.Join(s.receipts.write(dir.path, receipt{claim: mine}), dir.describe(p, mine))
}

// KeepFolder leaves the folder of a removed bucket ready for an adoption.
func (s *Service) KeepFolder(p *wire.PersistentInstance) {
	dir := s.Dir(p)
	if dir == nil {
		return
	}

	if p.Status.Adoption == "" {
		s.ClaimFolder(p)
	}
	s.letGo(dir.path)
}

func (s *Service) letGo(folder string) {
	s.locks.release(folder)
	s.verdicts.Delete(folder)
}

// ReleaseUnserved unlocks the folders that belong to no bucket of this node.
func (s *Service) ReleaseUnserved() {
	s.locks.releaseIf(func(folder string) bool { return !s.serves(s.cfg.View(), folder) })
}

// ReleaseFolders unlocks all folders. Call it after Close, once their databases have ended.
func (s *Service) ReleaseFolders() {
	s.locks.releaseIf(func(string) bool { return true })
}

// Reclaim takes a folder that the node has already. It sets aside the outdated database of one that was once
// the bucket's only folder, because a later adoption would prefer that to the member's.
func (s *Service) Reclaim(p *wire.PersistentInstance, dir *Dir) error {
	if s.locks.isTaken(dir.path) {
		return wire.Errorf(wire.CodeConflict, "another agent serves the folder %s: give each agent a bodies_dir of its own", dir.path)
	}

	// The disk may come from the node of a former member.
	if found, isAnothers := s.laterClaim(p, dir.path); isAnothers {
		if _, isMember := copies.MemberOn(p, found.Node); isMember || found.Deployment != s.self().Deployment {
			return wire.Errorf(wire.CodeConflict, "the folder %s belongs to the agent of node %.64q: move it out of bodies_dir, or choose another node", dir.path, found.Node)
		}
		if err := s.writeClaim(p, dir); err != nil {
			return dir.explain(err)
		}
	}

	database := filepath.Join(dir.path, databaseFolder)
	if _, err := os.Stat(filepath.Join(database, "data")); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return dir.explain(os.Rename(database, database+".before-"+time.Now().UTC().Format("20060102T150405Z")))
}
