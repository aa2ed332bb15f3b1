// Package s3store keeps the bodies of buckets in S3 stores. See ../DESIGN.md.
package s3store

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets/folders"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/raftstore/state"
)

// checkTimeout limits the test of a store for a new bucket.
const checkTimeout = 10 * time.Second

// Service reaches the stores from one node. It is safe for concurrent use.
type Service struct {
	node    wire.NodeName
	view    func() *state.View
	clients *Clients
	// refused has the IDs of the buckets whose stores have failed to take a body.
	refused sync.Map
}

// New returns a Service; it starts nothing. clients may be nil.
func New(node wire.NodeName, view func() *state.View, clients *Clients) *Service {
	return &Service{node: node, view: view, clients: clients}
}

// Close closes the idle connections.
func (s *Service) Close() {
	for _, client := range s.clients.all() {
		client.Close()
	}
}

// Names returns the names of this agent's stores, sorted. A nil Service has none.
func (s *Service) Names() []string {
	if s == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.clients.all()))
}

// storeClient returns an error with the given code if this agent lacks the store.
func (s *Service) storeClient(name string, code wire.Code) (*s3client.Client, error) {
	clients := s.clients.all()
	if client, found := clients[name]; found {
		return client, nil
	}

	known := "none"
	if len(clients) > 0 {
		known = strings.Join(s.Names(), ", ")
	}
	return nil, wire.Errorf(code, "node %s has no store %.100q; it has %s. Add the store to the setting stores of all agents, and restart them", s.node, name, known)
}

// FolderOf returns the place of a bucket whose bodies are in a store.
func (s *Service) FolderOf(p *wire.PersistentInstance) (*Folder, error) {
	client, err := s.storeClient(p.Bodies.Store, wire.CodeUnavailable)
	if err != nil {
		return nil, err
	}

	return &Folder{client: client, store: p.Bodies.Store, id: p.ID, prefix: client.Root + folders.NameOf(p) + "/", marker: folders.MarkerOf(p)}, nil
}

// StoreOf returns the store that the database of a bucket gets.
func (s *Service) StoreOf(p *wire.PersistentInstance) (bodies.Store, error) {
	folder, err := s.FolderOf(p)
	if err != nil {
		return nil, err
	}

	folder.onRefusal = func() { s.refused.Store(p.ID, true) }
	return folder.Watched(), nil
}

// Probe is like Folder.Probe, but may return the result of a moment ago.
func (s *Service) Probe(ctx context.Context, identity string, folder *Folder) error {
	return s.clients.probe(ctx, identity, folder)
}

// Check writes, reads and deletes an object in the store of a new bucket, and renews VersionFindings.
//
// Errors: ErrInvalidArgument.
func (s *Service) Check(ctx context.Context, name string) error {
	client, err := s.storeClient(name, wire.CodeInvalidArgument)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := roundTrip(ctx, client); err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "node %s cannot write, read and delete in store %s; check it and the agent's setting stores: %s",
			s.node, name, wire.AsError(err).Message)
	}

	client.AskVersions(ctx)
	return nil
}

func roundTrip(ctx context.Context, client *s3client.Client) error {
	text := rand.Text()
	key, size := client.Root+".check-"+text, int64(len(text))

	// A bucket must be able to tell that its marker or a body is missing.
	if _, err := client.ReadSmall(ctx, key, 0); err != nil && !s3client.IsMissing(err) {
		return err
	}

	if err := client.Upload(ctx, s3client.Upload{Key: key, Source: strings.NewReader(text), Size: size, Patience: time.Second}); err != nil {
		return err
	}

	client.AwaitWritten(ctx, key)
	got, readErr := client.ReadSmall(ctx, key, size+1)
	deleteErr := client.Delete(ctx, key)
	switch {
	case readErr != nil:
		return readErr
	case string(got) != text:
		return wire.Errorf(wire.CodeCorrupt, "it has returned other bytes than it was given")
	}
	return deleteErr
}
