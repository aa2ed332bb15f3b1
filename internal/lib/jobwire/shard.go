package jobwire

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/framedb/framedb/client/wire"
)

// Shard is one of Count disjoint parts of a job's inputs. The zero value has all inputs.
type Shard struct {
	Index int `json:"index"`
	Count int `json:"count"`
}

// Validate returns an ErrInvalidArgument with Field "shard".
func (s Shard) Validate() error {
	if s != (Shard{}) && (s.Index < 0 || s.Index >= s.Count) {
		return wire.InField("shard", wire.Errorf(wire.CodeInvalidArgument,
			"there is no shard %d of %d: give an index from 0 to one less than the count", s.Index, s.Count))
	}
	return nil
}

// Has reports whether the shard has the input with this key below the first step's folder. Machines that never
// meet must agree on that, so the hash can never change.
func (s Shard) Has(name string) bool {
	if s.Count == 0 {
		return true
	}

	sum := sha256.Sum256([]byte(name))
	return binary.BigEndian.Uint64(sum[:])%uint64(s.Count) == uint64(s.Index)
}
