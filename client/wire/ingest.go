package wire

// ContentFrames is the media type of a stream of frames; see package
// client/ingest for the format.
const ContentFrames = "application/x-framedb-frames"

// IngestStatus reports the state of ingestion on one agent.
type IngestStatus struct {
	Node        NodeName `json:"node"`
	MemoryBytes int64    `json:"memory_bytes"`
	SpoolFrames uint64   `json:"spool_frames"`
	SpoolBytes  int64    `json:"spool_bytes"`
	// LagMS is the age of the oldest frame on disk, in milliseconds; 0 when
	// there is none.
	LagMS int64 `json:"lag_ms"`
	// Lanes lists the recently active partitions, sorted by source.
	Lanes []IngestLane `json:"lanes"`
	// Inputs lists the queues, directories and cameras that the agent reads, sorted by source.
	Inputs []IngestInput `json:"inputs"`
	// Refused lists the senders whose recent frames were all refused, sorted by source.
	Refused []RefusedSender `json:"refused_senders,omitempty"`
	// MemoryLimit bounds MemoryBytes. LocalLimit is the shared memory that local sources may take.
	MemoryLimit int64 `json:"memory_limit_bytes,omitempty"`
	LocalLimit  int64 `json:"local_limit_bytes,omitempty"`
}

// RefusedSender is a program, queue or directory whose frames an agent keeps refusing.
type RefusedSender struct {
	Source SourceID `json:"source_id"`
	Node   NodeName `json:"node"`
	// Sender is an address with the program's name, such as "192.0.2.7 (Lavf/59.27.100)", or
	// the kind of input.
	Sender string `json:"sender"`
	// Frames counts the refusals since the sender's last accepted frame.
	Frames int64  `json:"frames"`
	Reason string `json:"reason"` // of the latest refusal
}

// IngestInput is a queue, directory or camera from which an agent reads a source's frames.
type IngestInput struct {
	Source    SourceID         `json:"source_id"`
	Queue     *IngestQueue     `json:"queue,omitempty"`
	Directory *IngestDirectory `json:"directory,omitempty"`
	Camera    *CameraStatus    `json:"camera,omitempty"`
	// Refused counts the entries or files rejected since the agent started reading the input.
	// Refusal is the reason for the latest one.
	Refused int64  `json:"refused"`
	Refusal string `json:"refusal,omitempty"`
	// Trouble says why the input cannot be read. It is empty if the input works.
	Trouble string `json:"trouble,omitempty"`
	// Skipped lists a directory's ignored files by reason, or is nil. It is a pointer so that
	// IngestInput stays comparable.
	Skipped *[]IngestSkipped `json:"skipped,omitempty"`
}

// SkippedFiles returns *Skipped, or nil if Skipped is nil.
func (i *IngestInput) SkippedFiles() []IngestSkipped {
	if i.Skipped == nil {
		return nil
	}
	return *i.Skipped
}

// IngestSkipped counts the files that are ignored for one reason.
type IngestSkipped struct {
	Reason string `json:"reason"`
	Files  int    `json:"files"`
	First  string `json:"first"` // name of the first file
}

// IngestLane reports on one partition: the frames of one source for one target.
type IngestLane struct {
	Source SourceID `json:"source_id"`
	// Target is "tag:<node tag>" or "framedb:<ID>".
	Target string `json:"target"`
	// Frames and Bytes count what the partition has written. An idle partition is removed
	// after a while, which resets them.
	Frames       int64  `json:"frames"`
	Bytes        int64  `json:"bytes"`
	MemoryFrames int    `json:"memory_frames"`
	SpoolFrames  uint64 `json:"spool_frames"`
	SpoolBytes   int64  `json:"spool_bytes"`
	LagMS        int64  `json:"lag_ms"`
	// Trouble says why frames cannot be written. It is empty if writes succeed.
	Trouble string `json:"trouble,omitempty"`
}
