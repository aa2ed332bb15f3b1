package ingest

import "github.com/framedb/framedb/client/wire"

// Sharer is a Destination that hands frames to local consumers in shared memory.
type Sharer interface {
	// Buffer returns n bytes of that memory for one size of a source's frame, or nil. Store need
	// not copy a value that fills them. They stay valid until release is called.
	Buffer(source wire.SourceID, size string, n int) (b []byte, release func())
}

// Reserve admits n bytes for one size of a frame, without waiting, and returns them like
// Grant.Buffer. They lie in shared memory if the frame is needed there.
//
// Errors: those of Admit.
func (s *Service) Reserve(source wire.SourceID, size string, n int) (*Grant, []byte, error) {
	if err := s.live(); err != nil {
		return nil, nil, err
	}
	g := s.memory.try(int64(n))
	if g == nil {
		return nil, nil, s.refuseForMemory()
	}
	return g, s.bufferFor(g, source, size, n), nil
}

// minShared is the length from which a saved copy outweighs the search for shared memory.
const minShared = 64 << 10

// bufferFor is like g.Buffer, but prefers the shared memory of one of the source's targets.
func (s *Service) bufferFor(g *Grant, source wire.SourceID, size string, n int) []byte {
	if n < minShared || size == "" {
		return g.Buffer(n)
	}
	route, _ := s.cfg.Router.Route(source) // Ingest reports the error
	for _, t := range route.Targets {
		if to, ok := t.Destination.(Sharer); ok && t.Groups {
			if b, release := to.Buffer(source, size, n); b != nil {
				g.buffers = append(g.buffers, buffer{data: b, release: release})
				return b
			}
		}
	}
	return g.Buffer(n)
}
