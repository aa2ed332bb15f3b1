package videotest

import "github.com/bluenviron/gortsplib/v5"

// SessionLimit is what a Camera does when a second client wants to play.
type SessionLimit int

const (
	ManySessions SessionLimit = iota
	RefusesSecond
	DropsFirst
)

// admitPlayer reports whether a session may play.
func (h handler) admitPlayer(session *gortsplib.ServerSession) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	switch {
	case h.player == nil || h.quirks.Sessions == ManySessions:
	case h.quirks.Sessions == RefusesSecond:
		return false
	default:
		h.player.Close()
	}
	h.player = session
	return true
}

func (h handler) OnSessionClose(c *gortsplib.ServerHandlerOnSessionCloseCtx) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.player == c.Session {
		h.player = nil
	}
}
