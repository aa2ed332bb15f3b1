package jobs

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// errUnlinkedLocked returns why a run is no success if one of its links has been removed, or nil. The files
// of that link are in no listing any more, so the run would find nothing left.
func (c *coordinator) errUnlinkedLocked() *wire.Error {
	for _, sc := range c.scanners {
		now, found := c.service.cfg.View().Persistent(sc.member.ID)
		if !found {
			continue
		}

		for _, link := range sc.latest.Links {
			isInput := strings.HasPrefix(link.Folder, sc.watchedFolder) || strings.HasPrefix(sc.watchedFolder, link.Folder)

			// An adoption gives a bucket and its links new indexes.
			isSame := func(other wire.Link) bool {
				return other.Folder == link.Folder && (other.CreateIndex == link.CreateIndex || now.CreateIndex != sc.latest.CreateIndex)
			}
			if isInput && !slices.ContainsFunc(now.Links, isSame) {
				return wire.InField("folder", wire.Errorf(wire.CodeConflict,
					"the link %q was removed while job %s ran, so files may be missing. Their results stay: link the folder again, and run the job again",
					string(now.ID)+"/"+link.Folder, c.key.Name))
			}
		}
		sc.latest = now
	}
	return nil
}

// endIfUnlinked reports whether it has ended the coordinator.
func (c *coordinator) endIfUnlinked() bool {
	c.mu.Lock()
	err := c.errUnlinkedLocked()
	c.mu.Unlock()

	if err != nil {
		c.end(err)
	}
	return err != nil
}
