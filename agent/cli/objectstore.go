package cli

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/certs"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/reststore"
	"github.com/framedb/framedb/client/token"
	"github.com/framedb/framedb/client/wire"
)

// objectStore gives access to the objects of one instance.
type objectStore struct {
	*objects.Store
	id wire.FrameDBID
	// rest is set if requests go through the agent.
	rest *reststore.Backend
}

// probe is looked up to test the password. The key need not exist.
const probe objects.Key = "framedb.probe"

// openObjects connects directly to the database if it accepts the password from the
// environment or the local agent, and goes through the agent otherwise.
func (s *session) openObjects(ctx context.Context, id wire.FrameDBID) (objectStore, error) {
	store, err := s.client.Objects(ctx, id)
	if err == nil {
		_, err = store.Exists(ctx, probe)
	}
	if err == nil || !errors.Is(err, wire.ErrForbidden) {
		return objectStore{Store: store, id: id}, err
	}
	rest, err := s.restObjects(ctx, id)
	return objectStore{objects.New(rest), id, rest}, err
}

// restObjects returns a backend that accesses an instance's objects through the session's
// agent.
func (s *session) restObjects(ctx context.Context, id wire.FrameDBID) (*reststore.Backend, error) {
	base, web, err := s.transferClient(ctx)
	if err != nil {
		return nil, err
	}

	rest := reststore.New(reststore.Config{Base: base, HTTP: web, ID: id})
	s.closers = append(s.closers, rest.Close)
	return rest, nil
}

// transferClient returns the URL of the session's agent, and a client without a timeout.
func (s *session) transferClient(ctx context.Context) (base string, web *http.Client, err error) {
	addr, err := s.client.Addr(ctx)
	if err != nil {
		return "", nil, err
	}
	transport := &http.Transport{
		MaxIdleConnsPerHost: maxParallel, IdleConnTimeout: time.Minute, ExpectContinueTimeout: 10 * time.Second,
		DialContext: (&net.Dialer{Timeout: 5 * time.Second}).DialContext,
	}
	if ca := os.Getenv(client.EnvCACert); ca != "" {
		if transport.DialTLSContext, err = certs.DialTLS(ca, 5*time.Second, slog.New(slog.DiscardHandler)); err != nil {
			return "", nil, err
		}
	}
	if socket, ok := strings.CutPrefix(addr, "unix://"); ok {
		addr = "http://agent" // the host is ignored on a unix socket
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		}
	}
	tokens, err := token.Open(os.Getenv(client.EnvTokenFile))
	if err != nil {
		return "", nil, err
	}
	return strings.TrimSuffix(addr, "/"), tokens.Client(&http.Client{Transport: transport}), nil
}

// copyObject copies one object. If both stores go through the agent, the agent copies it.
func copyObject(ctx context.Context, dst objectStore, to objects.Key, src objectStore, from objects.Key, cond objects.Condition, t *transfer) (objects.Info, error) {
	var counted int64
	var info objects.Info
	var err error
	if dst.rest != nil && src.rest != nil {
		info, err = dst.rest.CopyFrom(ctx, to, src.id, from, cond)
	} else {
		info, err = objects.Copy(ctx, dst.Store, to, src.Store, from, objects.CopyOptions{Condition: cond, Progress: func(n int) {
			counted += int64(n)
			t.count(int64(n))
		}})
	}
	t.count(info.Size - counted) // a failed copy counts as 0 bytes
	return info, err
}
