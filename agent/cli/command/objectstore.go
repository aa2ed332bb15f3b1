package command

import (
	"context"
	"errors"
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/reach"
	"github.com/framedb/framedb/internal/transfer/reststore"
)

// ObjectStore gives access to the objects of one instance.
type ObjectStore struct {
	*objects.Store
	ID wire.FrameDBID
	// REST is set if requests go through the agent.
	REST *reststore.Backend
	// IsCluster is set for a cluster or its member. It stays false if the token may not see the instance's kind.
	IsCluster bool
	// Row is that of a persistent instance, if the token may see it.
	Row *wire.PersistentInstance
}

// OpenObjects connects directly to the database if it accepts the password from the
// environment or the local agent. It goes through the agent otherwise, and for a bucket.
func (s *Session) OpenObjects(ctx context.Context, id wire.FrameDBID) (ObjectStore, error) {
	rest := s.RestObjects(id)
	indirect := ObjectStore{Store: objects.New(rest), ID: id, REST: rest}

	row, err := s.Client.PersistentInstance(ctx, id)
	if err == nil {
		indirect.Row = &row
	}

	switch {
	case errors.Is(err, wire.ErrForbidden):
		return indirect, nil
	case err == nil && row.Layout().IsBucket():
		s.noteOutage(&row)
		return indirect, nil
	case errors.Is(err, wire.ErrUnavailable), errors.Is(err, wire.ErrTimeout):
		return ObjectStore{}, err
	}

	isCluster := err != nil
	indirect.IsCluster = isCluster

	store, err := s.Client.Objects(ctx, id)
	if err == nil {
		// This is forbidden if the password is wrong, and also if the client itself has chosen the agent.
		_, err = store.ListSorted(ctx, objects.ListOptions{Prefix: reach.ProbeKey, Limit: 1})
	}
	if errors.Is(err, wire.ErrForbidden) {
		return indirect, nil
	}
	return ObjectStore{Store: store, ID: id, IsCluster: isCluster, Row: indirect.Row}, err
}

// AnyAgent begins the URLs of TransferClient, which chooses the agent.
const AnyAgent = "http://agent"

// TransferClient returns a client without a timeout.
func (s *Session) TransferClient() *http.Client { return &http.Client{Transport: s.Client.Transport()} }

// RestObjects returns a backend that accesses an instance's objects through an agent.
func (s *Session) RestObjects(id wire.FrameDBID) *reststore.Backend {
	return reststore.New(reststore.Config{Base: AnyAgent, HTTP: s.TransferClient(), ID: id})
}

// NoteOutages names the databases of a bucket or a set that are down, or those of all buckets if id is
// empty. An agent waits for them for many seconds before it answers.
func (s *Session) NoteOutages(ctx context.Context, id wire.FrameDBID) {
	all, _ := s.Client.PersistentInstances(ctx) // the command's own request reports a failure
	for i, p := range all {
		if p.Bodies != nil && (id == "" || p.ID == id || p.Bodies.Set == id) {
			s.noteOutage(&all[i])
		}
	}
}

func (s *Session) noteOutage(bucket *wire.PersistentInstance) {
	status := &bucket.Status
	if !findings.Answers(bucket) && status.Phase != wire.PhaseRemoving && status.Reason != "" {
		s.Note("waiting for bucket %s, which is %s: %s", bucket.ID, status.Phase, Printable(status.Reason))
	}
}
