package videotest

import (
	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
)

// awaitTurn delays a request to play until the camera is about to send the session's first picture.
func (h handler) awaitTurn(conn *gortsplib.ServerConn) {
	if h.quirks.JoinsAt == nil {
		return
	}

	joined := make(chan struct{})
	select {
	case h.joiners <- joined:
		conn.SetUserData(joined)
	case <-h.stopped:
	}
}

func (h handler) OnResponse(conn *gortsplib.ServerConn, _ *base.Response) {
	if joined, ok := conn.UserData().(chan struct{}); ok {
		conn.SetUserData(nil)
		close(joined)
	}
}

// letJoin lets a waiting session begin, if picture n is the one for that.
func (h handler) letJoin(n int) (hasJoined bool) {
	count := len(h.pictures)
	if h.quirks.JoinsAt == nil || !h.pictures[(n+count-*h.quirks.JoinsAt)%count].isKeyframe {
		return false
	}

	select {
	case joined := <-h.joiners:
		select {
		case <-joined:
		case <-h.stopped:
		}
		return true
	default:
		return false
	}
}
