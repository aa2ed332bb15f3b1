package folders

import (
	"errors"
	"io/fs"
	"os"
)

// MayHaveOnlyCopy reports whether this node has the folder of a bucket that no other node serves. It is
// also true if the disk cannot be read. It does not use the Monitor's orphans, which are unknown until
// their sizes have been measured.
func (s *Service) MayHaveOnlyCopy() bool {
	folders, err := os.ReadDir(s.cfg.Dir)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}

	view := s.cfg.View()
	for _, entry := range folders {
		id, identity, isBucket := bucketOfFolder(entry.Name())
		if !isBucket || entry.Type().IsRegular() {
			continue
		}

		p, found := view.Persistent(id)
		if found && p.Bodies != nil && p.Bodies.Identity == identity && p.Bodies.Node != s.cfg.Node {
			continue
		}

		if isMarked, err := s.FolderOf(id, identity).HasMarker(); isMarked || err != nil {
			return true
		}
	}
	return false
}
