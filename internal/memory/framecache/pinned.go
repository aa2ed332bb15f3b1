package framecache

// Pinned returns how many bytes the reader with this ID has pinned, and its quota. Both
// are 0 for a reader without a connection.
func (s *Server) Pinned(id uint64) (pinned, quota int64) {
	s.mu.Lock()
	r := s.readers[id]
	s.mu.Unlock()
	if r == nil {
		return 0, 0
	}
	s.store.mu.Lock()
	defer s.store.unlock()
	return r.quota.pinned, r.quota.limit
}
