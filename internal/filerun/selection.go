package filerun

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
)

// Patterns selects files with the syntax of [path.Match]. A pattern with a slash is compared with
// the path below the argument, and any other with the last element. No patterns select all files.
type Patterns []string

// Check returns an error that names the first invalid pattern.
func (p Patterns) Check() error {
	for _, pattern := range p {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return fmt.Errorf("%q is not a pattern: give one such as '*.txt'", pattern)
		}
		if strings.Contains(pattern, "**") { // it would silently match one level only
			return fmt.Errorf("%q has **, which is not supported: a pattern without a slash, such as '*.txt', matches at any depth", pattern)
		}
	}
	return nil
}

func (p Patterns) match(name string) bool {
	for _, pattern := range p {
		subject := name
		if !strings.Contains(pattern, "/") {
			subject = path.Base(name)
		}
		if matches, _ := path.Match(pattern, subject); matches {
			return true
		}
	}
	return len(p) == 0
}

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
