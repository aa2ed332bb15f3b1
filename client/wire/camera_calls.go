package wire

import "time"

// DefaultCameraWait is how long adding or updating a camera waits for a picture.
const DefaultCameraWait = 20 * time.Second

// CameraSettings names settings of a camera; [IngestionSpec] describes them. A field that is left
// out stays as it is. A pointer to the zero value restores the default.
type CameraSettings struct {
	// URL keeps the stored login if it has none, and the same scheme, host and port. For another
	// host, Login must be given too.
	URL   string    `json:"url,omitempty"`
	Login *string   `json:"login,omitempty"`
	Node  *NodeName `json:"node,omitempty"`

	// CA and Insecure exclude each other, so setting one clears the other.
	CA       *string `json:"ca,omitempty"`
	Insecure *bool   `json:"insecure,omitempty"`

	FPS       *float64  `json:"fps,omitempty"`
	Pixels    Pixels    `json:"pixels,omitempty"`
	Sizes     *[]string `json:"sizes,omitempty"`
	Keyframes *bool     `json:"keyframes,omitempty"`
	Rotate    *int      `json:"rotate,omitempty"`
	Fit       Fit       `json:"fit,omitempty"`
	// OnDemand is on for a new camera, unless it is named.
	OnDemand *bool `json:"on_demand,omitempty"`

	// Record and the following are the fields of [IngestRecord].
	Record       FrameDBID `json:"record,omitempty"`
	RecordKeep   *int64    `json:"record_keep_ms,omitempty"`
	RecordOnly   *bool     `json:"record_only,omitempty"`
	RecordURL    *string   `json:"record_url,omitempty"`
	RecordOffset *int64    `json:"record_offset_ms,omitempty"`
}

// AddCamera describes a new camera. Only URL is required. Without Pixels, the camera gets raw
// pixels in shared memory if they fit, and JPEG otherwise.
type AddCamera struct {
	CameraSettings
	// NodeTag and Cluster say where to map the source. The default is the tag of the agent's node
	// that has the most clusters.
	NodeTag NodeTag     `json:"node_tag,omitempty"`
	Cluster ClusterName `json:"cluster,omitempty"`
}

// Camera is a source that has a camera, with its settings and its state. It holds no secret.
type Camera struct {
	Ingestion
	// Cluster is that of the source's first mapping, and Local says that the mapping keeps the
	// pixels in shared memory.
	Cluster ClusterName  `json:"cluster,omitempty"`
	Local   bool         `json:"local"`
	Status  CameraStatus `json:"status"`
	// Trouble says why the camera is down or loses frames.
	Trouble string `json:"trouble,omitempty"`
	// Notes tell a person what a change has decided, such as the pixels, and why.
	Notes []string `json:"notes,omitempty"`
}

// StartRecording starts or changes the recording of a source. A field that is left out stays as
// it is.
type StartRecording struct {
	// Instance is the persistent instance. A new recording requires it.
	Instance FrameDBID `json:"instance,omitempty"`
	// Keep is the lifetime in milliseconds. A new recording has DefaultRecordKeep.
	Keep int64 `json:"keep_ms,omitempty"`
}
