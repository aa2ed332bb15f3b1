package links

import (
	"maps"
	"sync"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// mounts remembers which links lie on a network file system, because asking may block. It is safe for concurrent use.
type mounts struct {
	// isRemote examines a directory.
	isRemote func(path string) bool

	mu     sync.Mutex
	remote map[linkKey]bool // guarded by mu
}

// note examines the origin of a link, under its guard.
func (m *mounts) note(key linkKey, t tree) {
	d, isDirectory := t.(*directory)
	if !isDirectory {
		return
	}
	isRemote := m.isRemote(d.real)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.remote[key] = isRemote
}

func (m *mounts) has(key linkKey) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.remote[key]
}

// forgetUnless forgets the links that no longer exist.
func (m *mounts) forgetUnless(exists func(linkKey) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.remote, func(key linkKey, _ bool) bool { return !exists(key) })
}

// IsDistant reports whether a linked file is read over the network: from S3, from another node, or from
// a mount that a scan has found to be remote. It does no I/O.
func (s *Service) IsDistant(bucket wire.FrameDBID, key objects.Key) bool {
	l := s.linkOf(bucket, key)
	return l != nil && l.isDistant()
}

func (l *link) isDistant() bool { return l.isS3() || !l.isHere() || l.service.mounts.has(l.key()) }
