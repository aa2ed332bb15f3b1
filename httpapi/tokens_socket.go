package httpapi

import (
	"crypto/sha256"
	"net"
	"os"

	"github.com/framedb/framedb/client/wire"
)

// Admit decides whether a program that connected to another unix socket of the
// agent may read frames there, and write them. The rules are those of the API's own
// socket: root and the agent's own user need no token.
//
// Errors: ErrUnauthorized (missing or unknown token).
func (t *Tokens) Admit(from *net.UnixConn, token string) (mayWrite bool, err error) {
	if t == nil {
		return true, nil
	}
	if token == "" {
		if uid, err := peerUID(from); err == nil && (uid == 0 || int(uid) == os.Getuid()) {
			return true, nil
		}
	}
	who, known := t.now.Load().known[sha256.Sum256([]byte(token))]
	if !known { // each role may read
		return false, wire.Errorf(wire.CodeUnauthorized, "this agent requires a valid token: set FRAMEDB_TOKEN_FILE to the file that holds it")
	}
	return who.role >= writer, nil
}
