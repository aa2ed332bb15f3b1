package web

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"os"
)

// peer identifies the user at the other end of a unix socket.
type peer struct{ uid uint32 }

type peerKey struct{}

// WithUID records the user at the other end of a unix socket.
func WithUID(ctx context.Context, uid uint32) context.Context {
	return context.WithValue(ctx, peerKey{}, peer{uid})
}

// OnSocket reports whether r came over the unix socket.
func OnSocket(r *http.Request) bool {
	_, local := r.Context().Value(peerKey{}).(peer)
	return local
}

// PeerOf returns the user and all groups of a caller on the unix socket. groups is nil if the system does not tell them.
func PeerOf(r *http.Request) (user uint32, groups []uint32) {
	p, _ := r.Context().Value(peerKey{}).(peer)
	if socket, isUnix := r.Context().Value(socketKey{}).(*net.UnixConn); isUnix {
		groups = peerGroups(socket)
	}
	return p.uid, groups
}

// Trusted reports whether the caller is root or the agent's own user, on the
// unix socket.
func Trusted(r *http.Request) bool {
	p, ok := r.Context().Value(peerKey{}).(peer)
	return ok && (p.uid == 0 || int(p.uid) == os.Getuid())
}

func isOwnUserOnSocket(r *http.Request) bool {
	p, ok := r.Context().Value(peerKey{}).(peer)
	return ok && int(p.uid) == os.Getuid()
}

// IsVouchedFor reports whether the caller of r has proved who it is, or else is on this machine.
func (c Caller) IsVouchedFor(r *http.Request) bool {
	if !c.IsAnonymous || OnSocket(r) {
		return true
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	return err == nil && from.Addr().IsLoopback()
}
