// Package token authenticates requests to agents with an API token from a file.
//
// It serves package client and the agent; programs only set client.Config.TokenFile.
package token

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
)

// Prefix lets people, programs and secret scanners recognize a generated token.
const Prefix = "fdb_"

// File is a file that contains only a token. It is safe for concurrent use.
type File struct {
	path string

	mu    sync.Mutex
	token string // guarded by mu
}

// Open reads the file. For an empty path it returns a nil File, which sends no token.
//
// Errors: ErrInvalidArgument. The message never includes the file's content.
func Open(path string) (*File, error) {
	if path == "" {
		return nil, nil
	}
	token, err := read(path)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "API token file: %v", err)
	}
	return &File{path: path, token: token}, nil
}

// Fixed returns a File for a token that an address has given. It has no file to reread.
func Fixed(token string) *File { return &File{token: token} }

func read(path string) (string, error) {
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(path, Prefix) {
		return "", errors.New("no such file, and its name looks like a token: save the token in a file, and give that file's path")
	}
	if err != nil {
		return "", err
	}
	words := strings.Fields(string(text))
	if len(words) != 1 {
		return "", fmt.Errorf("%s has %d words: it must contain only the token", path, len(words))
	}
	if strings.ContainsFunc(words[0], func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", fmt.Errorf("%s has a character that is not visible ASCII, such as a curly quote: it must contain only the token", path)
	}
	return words[0], nil
}

// Client returns a copy of c that adds the token to each request. If an agent rejects the
// token, the client rereads the file and retries once if the token has changed. It follows
// no redirects, so that the token cannot leak.
func (f *File) Client(c *http.Client) *http.Client {
	if f == nil {
		return c
	}
	clone := *c
	if clone.Transport == nil {
		clone.Transport = http.DefaultTransport
	}
	clone.Transport = &transport{f, clone.Transport}
	clone.CheckRedirect = func(to *http.Request, _ []*http.Request) error {
		return fmt.Errorf("refusing to send the token after a redirect to %s://%s: give the address of an agent", to.URL.Scheme, to.URL.Host)
	}
	return &clone
}

// Now rereads and returns the token, for protocols other than HTTP. It returns the cached
// token if the file is unreadable, and "" if f is nil.
func (f *File) Now() string {
	if f == nil {
		return ""
	}
	now, err := read(f.path)
	if err != nil {
		return f.current()
	}
	return now
}

func (f *File) current() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.token
}

// reload returns the current token and whether it differs from the refused one.
func (f *File) reload(refused string) (token string, changed bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.token == refused {
		if now, err := read(f.path); err == nil {
			f.token = now
		}
	}
	return f.token, f.token != refused
}

type transport struct {
	file *File
	next http.RoundTripper
}

func (t *transport) RoundTrip(req *http.Request) (*http.Response, error) {
	token := t.file.current()
	res, err := t.next.RoundTrip(withToken(req, token))
	if err != nil || res.StatusCode != http.StatusUnauthorized {
		return res, err
	}
	token, changed := t.file.reload(token)
	if !changed || req.Body != nil && req.GetBody == nil {
		return res, nil
	}
	retryReq := withToken(req, token)
	if req.Body != nil {
		if retryReq.Body, err = req.GetBody(); err != nil {
			return res, nil
		}
	}
	res.Body.Close()
	return t.next.RoundTrip(retryReq)
}

// withToken returns a copy of req with the token. A RoundTripper must not modify its
// request. The copy shares the trailer, which the caller fills at the end of the body.
func withToken(req *http.Request, token string) *http.Request {
	clone := req.Clone(req.Context())
	clone.Trailer = req.Trailer
	clone.Header.Set("Authorization", "Bearer "+token)
	return clone
}

// CloseIdleConnections forwards the call from http.Client.
func (t *transport) CloseIdleConnections() {
	if c, can := t.next.(interface{ CloseIdleConnections() }); can {
		c.CloseIdleConnections()
	}
}
