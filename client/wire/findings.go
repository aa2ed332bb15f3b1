package wire

// Grade is the severity of a Finding.
type Grade string

const (
	GradeWrong   Grade = "wrong"   // data is lost or refused, or soon will be
	GradeWarning Grade = "warning" // it works, but somebody should look at it
)

// Finding is one problem and its remedy, as GET /v1/findings lists them.
type Finding struct {
	Grade Grade `json:"grade"`
	// Check is the topic, such as "raft" or "disk". Later versions may add topics.
	Check string `json:"check"`
	// Notice marks a finding that does not make the deployment degraded, such as a
	// silent camera or an unsafe setting. It changes no exit code.
	Notice bool   `json:"notice,omitempty"`
	What   string `json:"what"`
	Remedy string `json:"remedy"`
	// Command is a shell command that helps with the remedy.
	Command string `json:"command,omitempty"`

	// These fields name the subject, if there is a single one.
	Cluster ClusterName `json:"cluster,omitempty"`
	Storage FrameDBID   `json:"framedb_id,omitempty"`
	Node    NodeName    `json:"node,omitempty"`
	Source  SourceID    `json:"source_id,omitempty"`
	Group   GroupName   `json:"group,omitempty"`
	// Sources counts the affected sources. If Source is also set, it is the worst one.
	Sources int `json:"sources,omitempty"`
	// Age is how long a source has been silent or a group has lagged, in milliseconds.
	Age int64 `json:"age_ms,omitempty"`
}
