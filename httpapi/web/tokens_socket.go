package web

import (
	"net"
	"os"

	"github.com/framedb/framedb/client/wire"
)

// Admit authenticates a program on a unix socket of the agent other than the API's. If err
// is nil, the program may read frames, and mayWrite reports whether it may also write
// them. As on the API's socket, root and the agent's own user need no token.
//
// Errors: ErrUnauthorized (missing or unknown token), ErrForbidden (a narrow token).
func (t *Tokens) Admit(from *net.UnixConn, token string) (mayWrite bool, err error) {
	if token == "" {
		if uid, err := peerUID(from); err == nil && (uid == 0 || int(uid) == os.Getuid()) {
			return true, nil
		}
		if t.policy.Anonymous == 0 {
			return false, errNoToken()
		}
		return t.policy.Anonymous >= Writer, nil
	}

	// This runs for each frame, so it does not ask the leader. The program's requests to the API have done that.
	granted := t.find(token)
	if granted == nil {
		return false, errRevoked()
	}
	if granted.Scope != nil {
		return false, wire.Errorf(wire.CodeForbidden, "a narrow token gets copies, because shared memory shows the frames of all sources")
	}
	return granted.Role >= Writer, nil
}
