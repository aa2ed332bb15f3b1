package localfile

import (
	"context"
	"net"
	"net/http"
	"os"
	"sync"

	"github.com/framedb/framedb/internal/lib/caller"
)

// Receiver is an http.RoundTripper that asks for the descriptor with a HEAD request of an object,
// and waits until the agent has it. It serves one request at a time.
type Receiver struct {
	Socket string
	// Wish is Present or Fetch.
	Wish string
	// IfMatch has the ETags for the header If-Match.
	IfMatch []string
	// IsOriginal says after a request that the file is the user's own, which a link shows.
	IsOriginal bool

	mu   sync.Mutex
	file *os.File // guarded by mu
}

// RoundTrip implements http.RoundTripper.
func (r *Receiver) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Header.Set(Header, r.Wish)
	req.Header["If-Match"] = r.IfMatch
	caller.SetHeader(req)

	transport := &http.Transport{DialContext: r.dial, DisableKeepAlives: true}
	for {
		res, err := transport.RoundTrip(req)
		if err != nil {
			return nil, err
		}
		if res.Header.Get(Header) != Pending {
			r.IsOriginal = res.Header.Get(HeaderOriginal) == "true"
			return res, nil
		}
		res.Body.Close()
	}
}

// Take returns the file that has arrived, or nil. The caller closes it.
func (r *Receiver) Take() *os.File { return r.swap(nil) }

func (r *Receiver) swap(file *os.File) (former *os.File) {
	r.mu.Lock()
	defer r.mu.Unlock()

	former, r.file = r.file, file
	return former
}

func (r *Receiver) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", r.Socket)
	if err != nil {
		return nil, err
	}
	return receivingConn{UnixConn: conn.(*net.UnixConn), receiver: r}, nil
}

// receivingConn keeps the descriptor that a plain read would discard.
type receivingConn struct {
	*net.UnixConn
	receiver *Receiver
}

func (c receivingConn) Read(p []byte) (int, error) {
	n, file, err := ReadWithFile(c.UnixConn, p)
	if file == nil {
		return n, err
	}

	if former := c.receiver.swap(file); former != nil {
		former.Close()
	}
	return n, err
}
