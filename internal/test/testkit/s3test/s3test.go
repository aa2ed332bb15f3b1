// Package s3test runs an S3 server inside a test: gofakes3, with its objects in
// memory, behind a check of request signatures.
//
//	s := s3test.Start(t)            plain HTTP on a free port, until the test ends
//	s.MakeBucket("b")
//	s.Keys, Read, Write, Remove     inspect and damage stored objects
//	s.Kill(), s.Restart()           an outage that cuts all connections
//	p := s.Proxy(); p.Fail(...)     the same server with injected faults
//
// StartSeaweed runs a real SeaweedFS instead, which can keep several copies and lose a disk.
package s3test

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// The credentials of the server's only user, and its region.
const (
	AccessKey = "framedb-test"
	SecretKey = "s3test-secret-0123456789"
	Region    = "us-east-1"
)

// Server is one S3 server.
type Server struct {
	Endpoint                     string // host:port
	AccessKeyFile, SecretKeyFile string

	t     testing.TB
	dir   string
	store *s3mem.Backend
	api   http.Handler
	http  *httptest.Server

	isPublic, hasOtherETags atomic.Bool

	down    atomic.Bool
	serving sync.RWMutex // read-locked during each request, so that Kill can wait for them
}

// Start starts an empty server.
func Start(t testing.TB) *Server {
	t.Helper()
	dir := t.TempDir()
	s := &Server{
		t: t, dir: dir, store: s3mem.New(s3mem.WithTimeSource(wholeSeconds{})),
		AccessKeyFile: filepath.Join(dir, "access"), SecretKeyFile: filepath.Join(dir, "secret"),
	}
	s.must(os.WriteFile(s.AccessKeyFile, []byte(AccessKey), 0o600))
	s.must(os.WriteFile(s.SecretKeyFile, []byte(SecretKey+"\n"), 0o600))
	s.api = gofakes3.New(s.store, gofakes3.WithTimeSource(wholeSeconds{})).Server()
	s.http = proctest.Serve(t, http.HandlerFunc(s.serve))
	s.Endpoint = s.http.Listener.Addr().String()
	t.Cleanup(s.Kill)
	return s
}

// wholeSeconds is a clock with the resolution of the Last-Modified header. With a
// finer one, listings would show objects as newer than their headers do.
type wholeSeconds struct{}

func (wholeSeconds) Now() time.Time                  { return time.Now().UTC().Truncate(time.Second) }
func (wholeSeconds) Since(t time.Time) time.Duration { return time.Since(t) }

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	s.serving.RLock()
	defer s.serving.RUnlock()
	if s.down.Load() {
		panic(http.ErrAbortHandler)
	}

	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	isAnonymous := r.Header.Get("Authorization") == ""
	if (isRead && isAnonymous && s.isPublic.Load()) || authenticate(w, r) {
		s.serveAPI(w, r)
	}
}

// Kill cuts all connections, even in the middle of a body. From its return until
// Restart, the server answers nothing and stores nothing.
func (s *Server) Kill() {
	s.down.Store(true)
	s.http.CloseClientConnections()
	s.serving.Lock()
	defer s.serving.Unlock()
}

// Restart ends the outage. The server still has its objects.
func (s *Server) Restart() { s.down.Store(false) }

// Listen serves on a further endpoint. stop waits for its requests, so none of a killed client takes effect later.
func (s *Server) Listen() (endpoint string, stop func()) {
	server := httptest.NewServer(http.HandlerFunc(s.serve))
	return server.Listener.Addr().String(), server.Close
}

// Publish lets anyone read and list without a signature.
func (s *Server) Publish() { s.isPublic.Store(true) }

// MakeBucket creates an empty bucket.
func (s *Server) MakeBucket(name string) {
	s.t.Helper()
	s.must(s.store.CreateBucket(name))
}

// KeepVersions turns a bucket's versioning on.
func (s *Server) KeepVersions(bucket string) {
	s.t.Helper()
	s.must(s.store.SetVersioningConfiguration(bucket, gofakes3.VersioningConfiguration{Status: gofakes3.VersioningEnabled}))
}

// Keys returns the keys in a bucket that contain substr.
func (s *Server) Keys(bucket, substr string) (keys []string) {
	s.t.Helper()
	for _, o := range s.list(bucket) {
		if strings.Contains(o.Key, substr) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// Size returns the bytes stored in a bucket. They are part of the test's heap.
func (s *Server) Size(bucket string) (size int64) {
	s.t.Helper()
	for _, o := range s.list(bucket) {
		size += o.Size
	}
	return size
}

func (s *Server) list(bucket string) []*gofakes3.Content {
	s.t.Helper()
	list, err := s.store.ListBucket(bucket, nil, gofakes3.ListBucketPage{})
	s.must(err)
	return list.Contents
}

// Read returns a copy of an object.
func (s *Server) Read(bucket, key string) []byte {
	s.t.Helper()
	o, err := s.store.GetObject(bucket, key, nil)
	s.must(err)
	defer o.Contents.Close()
	data, err := io.ReadAll(o.Contents)
	s.must(err)
	return data
}

// Write creates or replaces an object.
func (s *Server) Write(bucket, key string, data []byte) {
	s.t.Helper()
	headers := map[string]string{"Last-Modified": time.Now().UTC().Format(http.TimeFormat)}
	_, err := s.store.PutObject(bucket, key, headers, bytes.NewReader(data), int64(len(data)), nil)
	s.must(err)
}

// Remove deletes an object.
func (s *Server) Remove(bucket, key string) {
	s.t.Helper()
	_, err := s.store.DeleteObject(bucket, key)
	s.must(err)
}

func (s *Server) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
