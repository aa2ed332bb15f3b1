package cache

import (
	"context"
	"os"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
)

// MaxVerifiedAhead is the largest file that the agent verifies for a get before it passes the file. A larger one
// is verified while it is sent, because the client would not wait, and its pages may not stay in memory.
const MaxVerifiedAhead = 512 << 20

// Passer opens the files of a bucket on this node for the gets of one program.
type Passer struct {
	service   *Service
	dir       *folders.Dir
	recipient *Recipient
}

// Passer returns nil unless the instance is a bucket with files on this node. s may be nil.
func (s *Service) Passer(id wire.FrameDBID, to *Recipient) *Passer {
	if s == nil {
		return nil
	}

	p, found := s.cfg.View().Persistent(id)
	if !found || !folders.HasFilesOn(p, s.cfg.Node) {
		return nil
	}
	return &Passer{service: s, dir: s.cfg.Folders.Dir(p), recipient: to}
}

// Open returns a body that the program verifies itself. It returns nil after any failure. An ordinary get
// then meets that failure, and marks the damage or reads another copy.
func (p *Passer) Open(name bodies.Name, info objects.Info) *os.File {
	if p.service.cfg.Folders.Guard().Hangs() {
		return nil
	}

	file, err := p.dir.File(name, info.Size)
	if err != nil {
		return nil
	}

	if !p.recipient.mayHave(file) {
		file.Close()
		return nil
	}
	return file
}

// OpenVerified is like Open, but reads the whole file first. It does so at each call, because a disk can
// change bytes without a trace. The file's position is undefined.
func (p *Passer) OpenVerified(ctx context.Context, name bodies.Name, info objects.Info) *os.File {
	if info.Size > MaxVerifiedAhead {
		return nil
	}

	file := p.Open(name, info)
	if file == nil {
		return nil
	}

	if sum, err := p.service.sumOf(ctx, file); err != nil || sum != info.Sum {
		file.Close()
		return nil
	}
	return file
}
