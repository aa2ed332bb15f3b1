package web

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/lib/deadpeer"
	"github.com/framedb/framedb/internal/lib/retry"
)

// WatchBusyPeer is like WatchPeer, for a client that may read nothing for a long time. The kernel's timeout
// also ends a connection whose window stays closed, although the peer answers each probe.
func WatchBusyPeer(r *http.Request) (stop func()) {
	tcp, found := r.Context().Value(socketKey{}).(*net.TCPConn)
	if !found {
		return func() {}
	}

	restore := WatchPeer(r)
	setUserTimeout(tcp, 0)

	ctx, cancel := context.WithCancel(context.Background())
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for retry.Sleep(ctx, time.Second) {
			if deadpeer.IsSilent(tcp, peerTimeout) {
				tcp.SetLinger(0)
				tcp.Close()
				return
			}
		}
	})

	return func() {
		cancel()
		watcher.Wait()
		restore()
	}
}
