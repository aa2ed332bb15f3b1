package wire

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Ack selects when an ingested frame is acknowledged: AckReceived, AckMaster,
// "replicated:n" with n from 1 to MaxReplicas-1, or AckDurable. The empty level waits for the master and
// for half of the cluster's members as replicas.
type Ack string

const (
	AckReceived Ack = "received" // the frame is in the agent's memory
	AckMaster   Ack = "master"   // the master has the frame, and a failover may lose it
	AckDurable  Ack = "durable"  // the frame is in the agent's spool on disk, or committed by the database
)

// Replicas returns n for "replicated:n", and 0 for other levels.
func (a Ack) Replicas() int {
	n, found := strings.CutPrefix(string(a), "replicated:")
	count, err := strconv.Atoi(n)
	if !found || err != nil {
		return 0
	}
	return count
}

// Validate returns an ErrInvalidArgument for an unknown level. The empty level is valid.
func (a Ack) Validate() error {
	if slices.Contains([]Ack{"", AckReceived, AckMaster, AckDurable}, a) {
		return nil
	}
	if n := a.Replicas(); n >= 1 && n < MaxReplicas && string(a) == "replicated:"+strconv.Itoa(n) {
		return nil
	}
	return Errorf(CodeInvalidArgument, "%q is unknown: give %q, %q, %q or \"replicated:n\" with n from 1 to %d", string(a), AckReceived, AckMaster, AckDurable, MaxReplicas-1)
}

// IngestionSpec configures the ingestion of one source. The zero value suits most sources.
type IngestionSpec struct {
	// Target is the persistent instance that stores the frames. If it is empty, frames follow
	// the source's mappings.
	Target FrameDBID `json:"target,omitempty"`
	// Sizes lists the sizes to keep, such as "608x608". The default is the sizes in each
	// mapping's metadata, or all sizes if it lists none.
	Sizes []string `json:"sizes,omitempty"`
	// RefCount is a frame's initial reference count. The default is the count in the mapping's
	// metadata, or else 1.
	RefCount int `json:"ref_count,omitempty"`
	// Ack is the acknowledgement level for producers that request none.
	Ack Ack `json:"ack,omitempty"`
	// BatchFrames, BatchBytes and Linger (milliseconds) limit a batch. It is written when it
	// reaches any of them. Zero selects the agent's default.
	BatchFrames int   `json:"batch_frames,omitempty"`
	BatchBytes  int64 `json:"batch_bytes,omitempty"`
	Linger      int64 `json:"linger_ms,omitempty"`
	// TTL is the maximum lifetime of a frame, in milliseconds. 0 means no limit.
	TTL int64 `json:"ttl_ms,omitempty"`
	// Retention limits the source's frames in memory.
	Retention Retention `json:"retention,omitzero"`
	// Queue makes an agent read frames from a Redis queue.
	Queue *IngestQueue `json:"queue,omitempty"`
	// Directory makes an agent read frames from a directory on its node.
	Directory *IngestDirectory `json:"directory,omitempty"`

	// Camera makes an agent decode a network camera.
	Camera *IngestCamera `json:"camera,omitempty"`
	// FPS is the highest rate at which the camera's frames are kept. 0 keeps all.
	FPS float64 `json:"fps,omitempty"`
	// Pixels is the format of the camera's frames.
	Pixels Pixels `json:"pixels,omitempty"`
	// Keyframes keeps only the camera's keyframes, and decodes no others.
	Keyframes bool `json:"keyframes,omitempty"`
	// Rotate turns the camera's pictures clockwise before they are scaled: 90, 180 or 270 degrees.
	// Its recorded video stays as it is, and notes the value for its readers.
	Rotate int `json:"rotate,omitempty"`
	// Fit says how the camera's pictures get a size with another aspect ratio.
	Fit Fit `json:"fit,omitempty"`
	// OnDemand stores only one frame a second while all consumers are busy with slow work. The others
	// count as written and dropped. It has no effect while anybody needs each frame.
	OnDemand bool `json:"on_demand,omitempty"`
	// Record also stores the source's video in a persistent instance.
	Record *IngestRecord `json:"record,omitempty"`
}

// Retention limits the frames of a source in memory. A zero field means no limit. The
// oldest frames are deleted first, regardless of their reference counts.
type Retention struct {
	Age    int64 `json:"age_ms,omitempty"`
	Bytes  int64 `json:"bytes,omitempty"`
	Frames int64 `json:"frames,omitempty"`
}

// QueueKind is the Redis type of a queue: list or stream.
type QueueKind string

const (
	QueueList   QueueKind = "list"
	QueueStream QueueKind = "stream"
)

// IngestQueue is a queue in a cluster. The cluster's owner reads it.
type IngestQueue struct {
	Kind    QueueKind   `json:"kind"`
	Cluster ClusterName `json:"cluster"`
	Key     string      `json:"key"`
	// Group is the stream's consumer group; default "framedb".
	Group string `json:"group,omitempty"`
}

// IngestDirectory is a watched directory on one node. The pictures in each file are stored
// as frames. The file is then moved to Done, or else deleted.
type IngestDirectory struct {
	Node NodeName `json:"node"`
	Path string   `json:"path"` // absolute
	// Pattern is a shell pattern for file names; "*.jpg" also matches ".JPG". The default is
	// "*".
	Pattern string `json:"pattern,omitempty"`
	// Done is the directory that files are moved to once their frames are stored. If it is
	// empty, the original files are deleted.
	Done string `json:"done,omitempty"`
	// Delete confirms that the files are deleted. See [IngestionSpec.CheckDeletion].
	Delete bool `json:"delete,omitempty"`

	// Subfolders includes the directories below Path, such as one for each day.
	Subfolders bool `json:"subfolders,omitempty"`
	// Format says what the files are. By default, they hold pictures or frames.
	Format DirectoryFormat `json:"format,omitempty"`
}

// DirectoryFormat says how the files of a watched directory are stored.
type DirectoryFormat string

// DirectoryData stores each file unchanged as an object, whose key is the file's relative path. It
// needs IngestionSpec.Target.
const DirectoryData DirectoryFormat = "data"

// Ingestion is the stored ingestion configuration of one source.
type Ingestion struct {
	Source SourceID `json:"source_id"`
	IngestionSpec
	CreateIndex uint64 `json:"create_index"`
	ModifyIndex uint64 `json:"modify_index"`
}

// Limits of an ingestion.
const (
	MaxRefCount    = 1 << 31
	MaxBatchFrames = 1000
	MaxBatchBytes  = 64 << 20
	MaxLinger      = 10_000 // milliseconds
	MaxIngestSizes = 64
)

var sizeName = regexp.MustCompile(`^[1-9][0-9]{0,5}x[1-9][0-9]{0,5}$`)

// IsSize reports whether s has the form <width>x<height>. Frame keys also allow other size
// names (see package frames).
func IsSize(s string) bool { return sizeName.MatchString(s) }

// Validate returns an Error whose Field is the JSON name of the first invalid field.
func (s *IngestionSpec) Validate() error {
	if s.Target != "" {
		if err := s.Target.Validate(); err != nil {
			return InField("target", err)
		}
	}
	if len(s.Sizes) > MaxIngestSizes {
		return InField("sizes", Errorf(CodeInvalidArgument, "%d sizes: at most %d are allowed", len(s.Sizes), MaxIngestSizes))
	}
	for _, size := range s.Sizes {
		if !IsSize(size) {
			return InField("sizes", Errorf(CodeInvalidArgument, "%q is no size: give <width>x<height>", size))
		}
	}
	if err := s.Ack.Validate(); err != nil {
		return InField("ack", err)
	}
	for _, n := range []struct {
		name       string
		value, max int64
	}{
		{"ref_count", int64(s.RefCount), MaxRefCount},
		{"batch_frames", int64(s.BatchFrames), MaxBatchFrames}, {"batch_bytes", s.BatchBytes, MaxBatchBytes}, {"linger_ms", s.Linger, MaxLinger},
		{"ttl_ms", s.TTL, 1 << 52}, {"retention.age_ms", s.Retention.Age, 1 << 52},
		{"retention.bytes", s.Retention.Bytes, 1 << 60}, {"retention.frames", s.Retention.Frames, 1 << 52},
	} {
		if n.value < 0 || n.value > n.max {
			return InField(n.name, Errorf(CodeInvalidArgument, "%d is out of range: give 0 to %d", n.value, n.max))
		}
	}
	if err := s.Queue.validate(); err != nil {
		return err
	}
	if err := s.Directory.validate(); err != nil {
		return err
	}
	if s.Directory != nil && s.Directory.Format == DirectoryData && s.Target == "" {
		return InField("target", Errorf(CodeInvalidArgument, "the format %q stores files as objects: give a bucket or another persistent instance", DirectoryData))
	}
	if err := s.validateCamera(); err != nil {
		return err
	}
	return s.Record.validate()
}

// CheckDeletion refuses a directory whose files would be deleted unasked, although their frames are
// only in memory. A directory that the stored settings treat in this way stays valid.
//
// Errors: ErrInvalidArgument with Field "directory.done".
func (s *IngestionSpec) CheckDeletion(stored *IngestionSpec) error {
	if !s.deletesOnlyCopy() || s.Directory.Delete {
		return nil
	}

	d := s.Directory
	if stored.deletesOnlyCopy() && stored.Directory.Node == d.Node && path.Clean(stored.Directory.Path) == path.Clean(d.Path) {
		return nil
	}
	return InField("directory.done", Errorf(CodeInvalidArgument, "a cluster keeps frames only for a while, so the files in %q need a choice: "+
		"give a directory to move them to, or delete them with --directory-delete (directory.delete), or give a bucket as the target", d.Path))
}

func (s *IngestionSpec) deletesOnlyCopy() bool {
	return s.Directory != nil && s.Directory.Done == "" && s.Target == ""
}

func (q *IngestQueue) validate() error {
	switch {
	case q == nil:
		return nil
	case q.Kind != QueueList && q.Kind != QueueStream:
		return InField("queue.kind", Errorf(CodeInvalidArgument, "%q is unknown: give %q or %q", q.Kind, QueueList, QueueStream))
	case q.Key == "" || len(q.Key) > 512:
		return InField("queue.key", Errorf(CodeInvalidArgument, "it has %d bytes: give 1 to 512", len(q.Key)))
	case len(q.Group) > 512:
		return InField("queue.group", Errorf(CodeInvalidArgument, "it has %d bytes: give at most 512", len(q.Group)))
	}
	if err := q.Cluster.Validate(); err != nil {
		return InField("queue.cluster", err)
	}
	return nil
}

func (d *IngestDirectory) validate() error {
	if d == nil {
		return nil
	}
	if err := d.Node.Validate(); err != nil {
		return InField("directory.node", err)
	}
	if !path.IsAbs(d.Path) || path.Clean(d.Path) == "/" {
		return InField("directory.path", Errorf(CodeInvalidArgument, "%q is no absolute path of a directory", d.Path))
	}
	if d.Done != "" && (!path.IsAbs(d.Done) || path.Clean(d.Done) == path.Clean(d.Path)) {
		return InField("directory.done", Errorf(CodeInvalidArgument, "%q is no absolute path of another directory", d.Done))
	}
	if d.Done != "" && d.Delete {
		return InField("directory.delete", Errorf(CodeInvalidArgument, "files are either moved to %q or deleted: give only one of the two", d.Done))
	}
	if d.Format != "" && d.Format != DirectoryData {
		return InField("directory.format", Errorf(CodeInvalidArgument, "%.60q is unknown: give %q, or nothing for images", d.Format, DirectoryData))
	}
	if _, err := path.Match(d.Pattern, "x"); err != nil {
		return InField("directory.pattern", Errorf(CodeInvalidArgument, "%q is no pattern: %v", d.Pattern, err))
	}
	return nil
}
