package ingest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/freespace"
)

// A spooled frame that its target will never take becomes the directory
// <spool>/dead-letters/<epoch>-<number>, with a file for each size and one for its key.
const (
	deadLetterDir = "dead-letters"
	deadLetterKey = "_key" // no size has this name
)

// DeadLetters returns the directory of the acknowledged frames that their target could not take,
// and how many it holds. Only the operator deletes them.
func (s *Service) DeadLetters() (dir string, frames int) {
	if !s.hasSpool() {
		return "", 0
	}

	dir = filepath.Join(s.cfg.SpoolDir, deadLetterDir)
	entries, _ := os.ReadDir(dir) // it exists only after the first frame
	return dir, len(entries)
}

// saveDeadLetter syncs a frame to the dead-letter directory, so that the spool can go on. A replay
// after a crash writes the same files. After an error, the frame stays in the spool.
func (p *partition) saveDeadLetter(e *entry, cause error) error {
	if err := p.service.checkDeadLetterRoom(e.bytes); err != nil {
		return fmt.Errorf("%w; the target refuses that frame: %v", err, cause)
	}

	spoolDir := p.service.cfg.SpoolDir
	dir := filepath.Join(spoolDir, deadLetterDir, fmt.Sprintf("%d-%d", e.seq.Epoch, e.seq.N))
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}

	files := map[string][]byte{deadLetterKey: []byte(e.Key.String() + "\n")}
	for _, size := range e.Sizes {
		files[size.Name] = size.Data
	}
	for name, data := range files {
		if err := atomicfile.Write(filepath.Join(dir, name), data, 0o600); err != nil {
			return err
		}
	}
	for _, parent := range []string{filepath.Dir(dir), spoolDir} {
		if err := atomicfile.SyncDir(parent); err != nil {
			return err
		}
	}

	p.log.Error("moved a frame from the spool to the dead-letter directory", "frame", e.Key.String(), "dir", dir, "err", cause)
	p.service.metrics.dropped.Inc()
	return nil
}

// checkDeadLetterRoom returns ErrDiskFull if n more bytes would take from the disk's reserve.
func (s *Service) checkDeadLetterRoom(n int64) error {
	minFree := cmp.Or(s.cfg.SpoolMinFree, spool.DefaultMinFree)
	if s.cfg.SpoolDiskLimit != nil {
		minFree, _ = s.cfg.SpoolDiskLimit()
	}

	disk, _ := freespace.Of(s.cfg.SpoolDir) // an unknown disk is not full
	if minFree <= 0 || disk.Free-n >= minFree {
		return nil
	}
	return wire.Errorf(wire.CodeDiskFull, "no room for a dead letter, because %d bytes are free on the spool's disk, and %d must stay free: "+
		"free some space, for example in %s", disk.Free, minFree, filepath.Join(s.cfg.SpoolDir, deadLetterDir))
}
