package moves

import (
	"io"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// stallTimeout is how long a paused bucket waits for a new node that fetches nothing.
	stallTimeout = 30 * time.Second
	// slowSync is the rate, in bytes per second, at which that node may still be syncing what it has fetched in the pause.
	slowSync = 50 << 20
)

// moveProgress is what the new node has fetched in one stage of a move.
type moveProgress struct {
	mu    sync.Mutex
	at    time.Time // guarded by mu
	bytes int64     // guarded by mu
}

func (p *moveProgress) Write(sent []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.at = time.Now()
	p.bytes += int64(len(sent))
	return len(sent), nil
}

func (p *moveProgress) hasStalled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.at) > stallTimeout+time.Duration(p.bytes/slowSync)*time.Second
}

// NoteFetch notes a request of the node to which a bucket moves. The result takes a copy of what is sent to that node.
func (s *Service) NoteFetch(id wire.FrameDBID) io.Writer {
	found, isMoving := s.moveProgress.Load(id)
	if !isMoving {
		return io.Discard
	}

	progress := found.(*moveProgress)
	progress.Write(nil)
	return progress
}

func (m *moveStage) hasStalled() bool {
	found, isMoving := m.moveProgress.Load(m.row.ID)
	return isMoving && found.(*moveProgress).hasStalled()
}
