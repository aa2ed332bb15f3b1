package filerun

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// Patterns selects files.
type Patterns = objectdir.Patterns

// Shard is one of several parts of the inputs, counted from 1. The zero value is the whole.
type Shard struct{ Part, Of uint64 }

// ParseShard reads a text such as 2/8.
func ParseShard(text string) (Shard, error) {
	first, second, _ := strings.Cut(text, "/")
	part, partErr := strconv.ParseUint(first, 10, 64)
	of, ofErr := strconv.ParseUint(second, 10, 64)
	if partErr != nil || ofErr != nil || part < 1 || part > of {
		return Shard{}, errors.New("give a part and the number of parts, from 1/8 to 8/8 for example")
	}
	return Shard{part, of}, nil
}

// String returns what ParseShard reads, or nothing for the whole.
func (s Shard) String() string {
	if s.Of == 0 {
		return ""
	}
	return fmt.Sprintf("%d/%d", s.Part, s.Of)
}

// has reports whether a name belongs to the shard. Nodes of different versions share a folder, so
// the result must never change.
func (s Shard) has(name string) bool {
	sum := objects.SumOf([]byte(name))
	return binary.BigEndian.Uint64(sum[:])%s.Of == s.Part-1
}

// filter removes the inputs of other shards. What could not be listed stays in every shard,
// because it may be a directory with files for all of them.
func (s Shard) filter(inputs []ingestInput) []ingestInput {
	if s.Of == 0 {
		return inputs
	}
	return slices.DeleteFunc(inputs, func(in ingestInput) bool { return in.leftOut == nil && !s.has(in.name) })
}
