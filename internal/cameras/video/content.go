package video

import (
	"crypto/rand"
	"crypto/subtle"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// contentURL makes ffmpeg read the real URL from its standard input, because other users can see
// its arguments. Unlike the format concat, this protocol can seek.
const contentURL = "concatf:pipe:0"

// sendBuffer bounds how far a contentServer reads ahead of ffmpeg, which asks for open ranges.
const sendBuffer = 256 << 10

// reader returns a process with the arguments that name the file as its input.
func (f File) reader() *process {
	protocols, url := "file", "file:"+f.Path
	if f.content != nil {
		protocols, url = "concatf,pipe,http,tcp", contentURL
	}
	p := &process{args: []string{"-protocol_whitelist", protocols, "-format_whitelist", containers, "-i", url}, secrets: []string{url}, content: f.content}
	p.log.health = health{format: f.format, headerErrors: f.headerErrors}
	return p
}

// contentServer gives one ffmpeg the ranges of a video that is no local file. It listens on
// loopback, and answers only at a secret path.
type contentServer struct {
	content *io.SectionReader
	path    string
	kill    func()
	server  http.Server
	serving sync.WaitGroup

	mu  sync.Mutex
	err error // guarded by mu: of the first read that failed
}

// serveContent serves p.content, if there is one. stop returns the error of a read that has failed.
func (p *process) serveContent() (stop func() error, err error) {
	if p.content == nil {
		return func() error { return nil }, nil
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	s := &contentServer{content: p.content, path: "/" + rand.Text(), kill: p.kill}
	s.server.Handler, s.server.ReadHeaderTimeout = s, time.Minute
	s.server.ConnState = func(c net.Conn, state http.ConnState) {
		if tcp, ok := c.(*net.TCPConn); ok && state == http.StateNew {
			_ = tcp.SetWriteBuffer(sendBuffer) // it only saves reads
		}
	}
	url := "http://" + listener.Addr().String() + s.path
	p.stdin, p.secrets = strings.NewReader(url), append(p.secrets, url)
	s.serving.Go(func() { _ = s.server.Serve(listener) }) // ffmpeg reports a server that is gone
	return s.stop, nil
}

func (s *contentServer) stop() error {
	s.server.Close()
	s.serving.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

func (s *contentServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.URL.Path), []byte(s.path)) != 1 {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, io.NewSectionReader(contentRequest{s, r}, 0, s.content.Size()))
}

// contentRequest reads the content for one request.
type contentRequest struct {
	*contentServer
	request *http.Request
}

// ReadAt kills ffmpeg if a read fails, and keeps the response open until then. ffmpeg would take
// its end for that of the file, and decode half a packet.
func (c contentRequest) ReadAt(p []byte, offset int64) (int, error) {
	n, err := c.content.ReadAt(p, offset)
	if err != nil && err != io.EOF {
		c.mu.Lock()
		if c.err == nil {
			c.err = err
		}
		c.mu.Unlock()
		c.kill()
		<-c.request.Context().Done()
	}
	return n, err
}
