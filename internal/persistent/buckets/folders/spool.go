package folders

import (
	"os"

	"github.com/framedb/framedb/internal/lib/freespace"
)

// spoolReserve is what spools leave free beyond Config.DiskLimit, so that they cost no bucket its room.
const spoolReserve = 1 << 30

// Spool is a file without a name, for bytes that wait to be stored. Close frees its space.
type Spool struct {
	*os.File
	minFree int64
}

// Spool returns an empty spool on the disk of this node's buckets.
func (s *Service) Spool() (*Spool, error) {
	if err := os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return nil, err
	}

	file, err := os.CreateTemp(s.cfg.Dir, ".spool-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		file.Close()
		return nil, err
	}

	minFree, _ := s.cfg.DiskLimit()
	return &Spool{File: file, minFree: minFree + spoolReserve}, nil
}

// HasRoom reports whether the spool may grow to a size. The disk must also have room for the stored copy.
func (s *Spool) HasRoom(size int64) bool {
	disk, err := freespace.OfFile(s.File)
	return err == nil && disk.Free-size >= s.minFree
}
