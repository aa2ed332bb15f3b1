package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/objects/reststore"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/peers/reach"
)

// objectStore gives access to the objects of one instance.
type objectStore struct {
	*objects.Store
	id wire.FrameDBID
	// rest is set if requests go through the agent.
	rest *reststore.Backend
}

// openObjects connects directly to the database if it accepts the password from the
// environment or the local agent. It goes through the agent otherwise, and for a bucket.
func (s *session) openObjects(ctx context.Context, id wire.FrameDBID) (objectStore, error) {
	rest := s.restObjects(id)
	indirect := objectStore{objects.New(rest), id, rest}

	row, err := s.client.PersistentInstance(ctx, id)
	switch {
	case errors.Is(err, wire.ErrForbidden):
		return indirect, nil
	case err == nil && row.Bodies != nil:
		s.noteOutage(&row)
		return indirect, nil
	case errors.Is(err, wire.ErrUnavailable), errors.Is(err, wire.ErrTimeout):
		return objectStore{}, err
	}

	store, err := s.client.Objects(ctx, id)
	if err == nil {
		_, err = store.Exists(ctx, reach.ProbeKey) // tests the password
	}
	if errors.Is(err, wire.ErrForbidden) {
		return indirect, nil
	}
	return objectStore{Store: store, id: id}, err
}

// anyAgent begins the URLs of transferClient, which chooses the agent.
const anyAgent = "http://agent"

// transferClient returns a client without a timeout.
func (s *session) transferClient() *http.Client { return &http.Client{Transport: s.client.Transport()} }

// restObjects returns a backend that accesses an instance's objects through an agent.
func (s *session) restObjects(id wire.FrameDBID) *reststore.Backend {
	return reststore.New(reststore.Config{Base: anyAgent, HTTP: s.transferClient(), ID: id})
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
