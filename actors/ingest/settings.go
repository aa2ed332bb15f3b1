package ingest

import (
	"cmp"
	"time"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// Defaults of Settings.
const (
	DefaultBatchFrames = 64
	DefaultBatchBytes  = 4 << 20
)

// Settings are the stored ingestion settings of a source; their methods apply the
// defaults. The zero value is that of an unconfigured source.
type Settings wire.IngestionSpec

func invalidField(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}

// level returns the zero level if neither the request nor the settings name one.
func (s *Settings) level(requested ingest.Level) ingest.Level {
	if requested.Promise != "" {
		return requested
	}
	if l, err := ingest.ParseLevel(string(s.Ack)); err == nil {
		return l
	}
	return ingest.Level{}
}

// Stored settings may exceed today's limits, so these methods cap them.

func (s *Settings) batchFrames() int {
	return min(cmp.Or(s.BatchFrames, DefaultBatchFrames), wire.MaxBatchFrames)
}

func (s *Settings) batchBytes() int64 {
	return min(cmp.Or(s.BatchBytes, DefaultBatchBytes), wire.MaxBatchBytes)
}

func (s *Settings) linger() time.Duration {
	return time.Duration(min(s.Linger, wire.MaxLinger)) * time.Millisecond
}

func (s *Settings) ttl() time.Duration {
	return time.Duration(min(s.TTL, ingest.MaxTTL.Milliseconds())) * time.Millisecond
}

// InputKind names a way to fetch frames.
type InputKind string

// The kinds of inputs that a Fetcher reads.
const (
	InputList      InputKind = "list"      // a Redis list, to which producers LPUSH
	InputStream    InputKind = "stream"    // a Redis stream, read as one consumer of a group
	InputDirectory InputKind = "directory" // files that appear in a directory of the agent's node
)

// AfterFile selects what happens to an ingested file.
type AfterFile string

// The values of AfterFile.
const (
	AfterDelete AfterFile = "delete"
	AfterMove   AfterFile = "move" // to Input.Done
)

// Input is one place to fetch frames of a source from.
type Input struct {
	Kind InputKind `json:"kind"`
	// Cluster is the in-memory cluster that a list or stream is on.
	Cluster wire.ClusterName `json:"cluster,omitempty"`
	// Key is the Redis key of a list or stream.
	Key string `json:"key,omitempty"`
	// Group is the consumer group of a stream; default "framedb".
	Group string `json:"group,omitempty"`
	// Path is an absolute directory. Glob selects its files; default "*".
	Path string `json:"path,omitempty"`
	Glob string `json:"glob,omitempty"`
	// Subfolders includes the directories below Path.
	Subfolders bool `json:"subfolders,omitempty"`
	// After selects what happens to an ingested file; default delete.
	After AfterFile `json:"after,omitempty"`
	// Done is the absolute path of the directory that files are moved to. The default is the
	// subdirectory "done" of Path.
	Done string `json:"done,omitempty"`
	// Target, if not empty, is the persistent instance that gets each file of the directory unchanged.
	Target wire.FrameDBID `json:"target,omitempty"`
}
