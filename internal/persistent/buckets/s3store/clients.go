package s3store

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/framedb/framedb/internal/persistent/s3client"
)

const (
	// storeTries limits the attempts of the S3 client. It is low, because the callers wait and repeat.
	storeTries = 3
	// How long the result of a probe holds, after a success and after a failure.
	probeEvery, probeAgain = 15 * time.Second, 3 * time.Second
)

// Clients are the entries of the setting stores. Nil has none. It is safe for concurrent use.
type Clients struct {
	clients map[string]*s3client.Client

	mu     sync.Mutex
	probes map[string]probe // by the bucket's identity; guarded by mu
}

type probe struct {
	err   error
	until time.Time
}

// NewClients opens no connection. The Service that gets the result closes it.
//
// Errors: those of s3client.New.
func NewClients(targets []s3client.Target) (*Clients, error) {
	s := &Clients{clients: map[string]*s3client.Client{}, probes: map[string]probe{}}
	for _, target := range targets {
		client, err := s3client.New(target, storeTries)
		if err != nil {
			return nil, fmt.Errorf("store %s: %w", target.Name, err)
		}
		s.clients[target.Name] = client
	}
	return s, nil
}

func (s *Clients) all() map[string]*s3client.Client {
	if s == nil {
		return nil
	}
	return s.clients
}

// probe asks for a bucket's marker, unless it has done so a moment ago. Some stores charge for each request.
func (s *Clients) probe(ctx context.Context, identity string, folder *Folder) error {
	s.mu.Lock()
	maps.DeleteFunc(s.probes, func(_ string, p probe) bool { return time.Now().After(p.until) })
	last, isFresh := s.probes[identity]
	s.mu.Unlock()
	if isFresh {
		return last.err
	}

	err := folder.Probe(ctx)
	holds := probeEvery
	if err != nil {
		holds = probeAgain
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.probes[identity] = probe{err: err, until: time.Now().Add(holds)}
	return err
}
