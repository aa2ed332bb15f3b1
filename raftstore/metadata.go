package raftstore

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// keptFormat is the format version of kept and of everything else in Dir.
const keptFormat = 1

// kept is the node's metadata, stored in the log as JSON. Values are immutable: an update
// replaces the whole value.
type kept struct {
	Format int           `json:"format"` // keptFormat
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

func newKept(node wire.NodeName) *kept { return &kept{Format: keptFormat, Node: node, ID: rand.Text()} }

func (k *kept) clone() *kept {
	next := *k
	next.Stable = maps.Clone(k.Stable)
	next.First = slices.Clip(k.First)
	return &next
}

func (k *kept) set(key string, value []byte) {
	if k.Stable == nil {
		k.Stable = map[string][]byte{}
	}
	k.Stable[key] = clone(value)
}

// encode is the inverse of decodeKept.
func (k *kept) encode() ([]byte, error) { return json.Marshal(k) }

func decodeKept(b []byte) (*kept, error) {
	k := new(kept)
	if err := json.Unmarshal(b, k); err != nil {
		return nil, fmt.Errorf("decode the log's metadata: %w", err)
	}
	if k.Format != keptFormat {
		return nil, fmt.Errorf("the log has format %d; this agent knows %d: upgrade it", k.Format, keptFormat)
	}
	return k, nil
}

// keep updates and stores the metadata.
func (s *logStore) keep(change func(*kept)) error {
	if s.founding != nil {
		change(s.founding)
		return nil
	}
	s.keeping.Lock()
	defer s.keeping.Unlock()
	next := s.kept.Load().clone()
	change(next)
	b, err := next.encode()
	if err != nil {
		return err
	}
	if err := s.do(func() error { return s.log.Keep(b) }); err != nil {
		return err
	}
	s.kept.Store(next)
	return nil
}

// atomically stores all writes of f, or none of them.
func (s *logStore) atomically(f func(*logStore) error) error {
	next := s.kept.Load().clone()
	s.founding = next
	err := f(s)
	s.founding = nil
	if err != nil {
		return err
	}
	if err := s.keep(func(k *kept) { *k = *next }); err != nil {
		return err
	}
	return s.finishFounding()
}

// finishFounding copies pending initial entries into the log.
func (s *logStore) finishFounding() error {
	first := s.kept.Load().First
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
	return s.keep(func(k *kept) { k.First = nil })
}

// record returns what putRecord stored, or the zero record.
func (s *logStore) record() record { return s.kept.Load().Belongs }

func (s *logStore) putRecord(r record) error { return s.keep(func(k *kept) { k.Belongs = r }) }

// forgetVotes drops the term and the vote. Only a founder calls it, before it bootstraps:
// Raft refuses to bootstrap a node that has a term, which a failed founding may have left.
func (s *logStore) forgetVotes() error { return s.keep(func(k *kept) { k.Stable = nil }) }
