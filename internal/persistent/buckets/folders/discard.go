package folders

import "github.com/framedb/framedb/client/wire"

// Discard deletes a folder with all bodies, and then its receipt.
func (s *Service) Discard(dir *Dir) error {
	// The lock keeps an adopter away until the marker is gone. NFS could not delete the folder of an open file.
	if err := dir.destroy(func() { s.letGo(dir.path) }); err != nil {
		return err
	}

	s.receipts.remove(dir.path)
	return nil
}

// DiscardUnlessLocked is like Discard, but leaves a folder that another agent has locked.
func (s *Service) DiscardUnlessLocked(dir *Dir) error {
	if s.locks.isTaken(dir.path) {
		return nil
	}
	return s.Discard(dir)
}

// DiscardUnlessAdopted deletes this node's folder of a bucket, unless another agent has adopted it.
func (s *Service) DiscardUnlessAdopted(p *wire.PersistentInstance) error {
	dir := s.FolderOf(p.ID, p.Bodies.Identity).Dir
	if s.checkFolder(p, dir.path) != nil {
		return nil
	}
	return s.Discard(dir)
}
