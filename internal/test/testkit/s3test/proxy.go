package s3test

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"sync"
)

// Proxy forwards requests to the server and injects faults.
type Proxy struct {
	Endpoint string // host:port

	pass *httputil.ReverseProxy

	mu    sync.Mutex
	fault Fault
}

// Fault either answers a request and returns true, or returns false to let it pass. It is
// called concurrently.
type Fault func(http.ResponseWriter, *http.Request) bool

// Proxy starts a proxy that ends with the test.
func (s *Server) Proxy() *Proxy {
	p := s.newProxy()
	srv := httptest.NewServer(p)
	s.t.Cleanup(srv.Close)
	p.Endpoint = srv.Listener.Addr().String()
	return p
}

// ProxyTLS is like Proxy with TLS. It also returns the path of the CA certificate.
func (s *Server) ProxyTLS() (p *Proxy, caFile string) {
	s.t.Helper()
	p = s.newProxy()
	srv := httptest.NewUnstartedServer(p)
	srv.Config.ErrorLog = log.New(io.Discard, "", 0) // tests cause handshake errors on purpose
	srv.StartTLS()
	s.t.Cleanup(srv.Close)
	p.Endpoint = srv.Listener.Addr().String()
	caFile = filepath.Join(s.dir, "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw})
	if err := os.WriteFile(caFile, text, 0o600); err != nil {
		s.t.Fatal(err)
	}
	return p, caFile
}

func (s *Server) newProxy() *Proxy {
	to := &url.URL{Scheme: "http", Host: s.Endpoint}
	return &Proxy{pass: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Host = r.In.Host // the signature covers the Host header
		},
		Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true},
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) {
			panic(http.ErrAbortHandler) // if the server is down, send no response
		},
	}}
}

// ServeHTTP applies the fault or forwards the request.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	fault := p.fault
	p.mu.Unlock()
	if fault == nil || !fault(w, r) {
		p.pass.ServeHTTP(w, r)
	}
}

// Pass forwards a request and discards the response.
func (p *Proxy) Pass(r *http.Request) { p.pass.ServeHTTP(httptest.NewRecorder(), r) }

// Fail sets the fault; nil passes everything on.
func (p *Proxy) Fail(f Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// Refuse writes an S3 error response.
func Refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>%s</Code><Message>%s</Message></Error>`, code, message)
}

// Lag returns a fault that denies a written key to its next three reads, if the key's path is affected.
func Lag(isAffected func(path string) bool) Fault {
	var mu sync.Mutex
	denials := map[string]int{}

	return func(w http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		defer mu.Unlock()

		if r.Method == http.MethodPut && isAffected(r.URL.Path) {
			denials[r.URL.Path] = 3
		}
		isHidden := r.Method == http.MethodGet && denials[r.URL.Path] > 0
		if isHidden {
			denials[r.URL.Path]--
			Refuse(w, http.StatusNotFound, "NoSuchKey", "")
		}
		return isHidden
	}
}
