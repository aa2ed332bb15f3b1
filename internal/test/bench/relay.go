package main

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// relay stands for the way to a distant S3 server. It delays each request by a round trip, and the first
// of a connection by another. It does not limit the bandwidth.
type relay struct {
	addr      string
	roundTrip time.Duration
	proxy     *httputil.ReverseProxy

	mu      sync.Mutex
	counted traffic // guarded by mu
	active  int     // downloads; guarded by mu
}

// traffic is what has passed a relay.
type traffic struct {
	// requests counts those for objects, which include the downloads.
	requests, downloads, listings int
	// bytes counts those of the downloads, and atOnce is the most that were in progress.
	bytes  int64
	atOnce int
}

// isUsedKey is the key of an *atomic.Bool in the context of each connection.
type isUsedKey struct{}

func (b *bench) startRelay(server string, roundTrip time.Duration) *relay {
	listener, silent := must(net.Listen("tcp", "127.0.0.1:0")), log.New(io.Discard, "", 0)
	transport := &http.Transport{MaxIdleConnsPerHost: 1024, DisableCompression: true}

	r := &relay{addr: listener.Addr().String(), roundTrip: roundTrip, proxy: &httputil.ReverseProxy{
		Transport: transport, ErrorLog: silent, BufferPool: &relayBuffers{},
		Rewrite: func(req *httputil.ProxyRequest) {
			req.SetURL(&url.URL{Scheme: "http", Host: server})
			req.Out.Host = req.In.Host // the signature covers it
		},
	}}

	front := &http.Server{Handler: r, ErrorLog: silent, ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, isUsedKey{}, &atomic.Bool{})
	}}
	go front.Serve(listener)

	b.cleanup(func() error {
		defer transport.CloseIdleConnections()
		return front.Close()
	})
	return r
}

func (r *relay) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	_, key, _ := strings.Cut(strings.TrimPrefix(req.URL.Path, "/"), "/")

	switch {
	case key == "":
		r.count(func(t *traffic) { t.listings++ })
	case req.Method == http.MethodGet:
		defer r.beginDownload()()
		w = countedResponse{w, r}
	default:
		r.count(func(t *traffic) { t.requests++ })
	}

	delay := r.roundTrip
	if wasUsed := req.Context().Value(isUsedKey{}).(*atomic.Bool).Swap(true); !wasUsed {
		delay += r.roundTrip
	}
	if retry.Sleep(req.Context(), delay) {
		r.proxy.ServeHTTP(w, req)
	}
}

// count calls f while mu is held.
func (r *relay) count(f func(*traffic)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f(&r.counted)
}

func (r *relay) beginDownload() (end func()) {
	r.count(func(t *traffic) {
		r.active++
		t.requests, t.downloads, t.atOnce = t.requests+1, t.downloads+1, max(t.atOnce, r.active)
	})
	return func() { r.count(func(*traffic) { r.active-- }) }
}

// take returns the traffic since the last call.
func (r *relay) take() (taken traffic) {
	r.count(func(t *traffic) { taken, *t = *t, traffic{} })
	return taken
}

type countedResponse struct {
	http.ResponseWriter
	relay *relay
}

func (w countedResponse) Write(p []byte) (int, error) {
	w.relay.count(func(t *traffic) { t.bytes += int64(len(p)) })
	return w.ResponseWriter.Write(p)
}

// relayBuffers keeps the relay's own share of the processor small.
type relayBuffers struct{ pool sync.Pool }

func (b *relayBuffers) Get() []byte {
	if buffer, found := b.pool.Get().(*[]byte); found {
		return *buffer
	}
	return make([]byte, 256<<10)
}

func (b *relayBuffers) Put(buffer []byte) { b.pool.Put(&buffer) }
