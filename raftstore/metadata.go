package raftstore

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// metadataFormat is the format version of kept and of everything else in Dir.
const metadataFormat = 1

// nodeMetadata is the node's metadata, stored in the log as JSON. Values are immutable: an update
// replaces the whole value.
type nodeMetadata struct {
	Format int           `json:"format"` // metadataFormat
	Node   wire.NodeName `json:"node"`
	// ID identifies Dir. It is generated when Dir is initialized.
	ID string `json:"id"`
	// Belongs says which cluster the node belongs to.
	Belongs record `json:"belongs"`
	// Stable holds Raft's term and vote under Raft's own keys. Numbers are 8 bytes, big
	// endian.
	Stable map[string][]byte `json:"stable,omitempty"`
	// First holds the encoded initial entries of a single-node cluster until they are copied
	// into the log.
	First [][]byte `json:"first,omitempty"`
}

func newNodeMetadata(node wire.NodeName) *nodeMetadata {
	return &nodeMetadata{Format: metadataFormat, Node: node, ID: rand.Text()}
}

func (k *nodeMetadata) clone() *nodeMetadata {
	next := *k
	next.Stable = maps.Clone(k.Stable)
	next.First = slices.Clip(k.First)
	return &next
}

func (k *nodeMetadata) set(key string, value []byte) {
	if k.Stable == nil {
		k.Stable = map[string][]byte{}
	}
	k.Stable[key] = clone(value)
}

// encode is the inverse of decodeNodeMetadata.
func (k *nodeMetadata) encode() ([]byte, error) { return json.Marshal(k) }

func decodeNodeMetadata(b []byte) (*nodeMetadata, error) {
	k := new(nodeMetadata)
	if err := json.Unmarshal(b, k); err != nil {
		return nil, fmt.Errorf("decode the log's metadata: %w", err)
	}
	if k.Format != metadataFormat {
		return nil, fmt.Errorf("the log has format %d; this agent knows %d: upgrade it", k.Format, metadataFormat)
	}
	return k, nil
}

// keep updates and stores the metadata.
func (s *logStore) keep(change func(*nodeMetadata)) error {
	if s.founding != nil {
		change(s.founding)
		return nil
	}
	s.keeping.Lock()
	defer s.keeping.Unlock()
	next := s.nodeMetadata.Load().clone()
	change(next)
	b, err := next.encode()
	if err != nil {
		return err
	}
	if err := s.do(func() error { return s.log.Keep(b) }); err != nil {
		return err
	}
	s.nodeMetadata.Store(next)
	return nil
}

// atomically stores all writes of f, or none of them.
func (s *logStore) atomically(f func(*logStore) error) error {
	next := s.nodeMetadata.Load().clone()
	s.founding = next
	err := f(s)
	s.founding = nil
	if err != nil {
		return err
	}
	if err := s.keep(func(k *nodeMetadata) { *k = *next }); err != nil {
		return err
	}
	return s.finishFounding()
}

// finishFounding copies pending initial entries into the log.
func (s *logStore) finishFounding() error {
	first := s.nodeMetadata.Load().First
	if len(first) == 0 {
		return nil
	}
	err := s.do(func() error {
		if !s.isEmpty() {
			return nil
		}
		_, err := s.log.Append(1, len(first), func(b []byte, i int) []byte { return append(b, first[i]...) })
		return err
	})
	if err != nil {
		return err
	}
	return s.keep(func(k *nodeMetadata) { k.First = nil })
}

// record returns what putRecord stored, or the zero record.
func (s *logStore) record() record { return s.nodeMetadata.Load().Belongs }

func (s *logStore) putRecord(r record) error { return s.keep(func(k *nodeMetadata) { k.Belongs = r }) }

// forgetVotes drops the term and the vote. Only a founder calls it, before it bootstraps:
// Raft refuses to bootstrap a node that has a term, which a failed founding may have left.
func (s *logStore) forgetVotes() error { return s.keep(func(k *nodeMetadata) { k.Stable = nil }) }
