package wire

// Unstored is the response to GET /v1/unstored: the segments of recordings that are only on the disks of
// the nodes that recorded them. The response to DELETE has those that are discarded.
type Unstored struct {
	// Waiting is sorted by node and source.
	Waiting []WaitingSegments `json:"waiting"`
	// Unreachable lists the nodes that did not answer. They may have more.
	Unreachable []NodeName `json:"unreachable,omitempty"`
}

// WaitingSegments are the segments of one source that wait on one node, for one destination.
type WaitingSegments struct {
	Node   NodeName `json:"node"`
	Source SourceID `json:"source_id"`
	// Results is true for a stage's results, and false for pictures.
	Results bool `json:"results,omitempty"`
	// Instance is the persistent instance or the set of buckets that they are meant for.
	Instance FrameDBID `json:"framedb_id"`
	Segments int       `json:"segments"`
	Bytes    int64     `json:"bytes"`
	// Delayed means that the instance does not take them at once.
	Delayed bool `json:"delayed,omitempty"`
	// Stranded means that the instance was removed. They stay until the source is recorded into another.
	Stranded bool `json:"stranded,omitempty"`
}

// RecordingOf names a recording by one of its fields: the pictures of a source, or the results of a stage.
type RecordingOf struct {
	Source SourceID
	Stage  GroupName
}
