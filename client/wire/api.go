package wire

import "encoding/json"

// Headers of the v1 API, in Go's canonical spelling.
const (
	// HeaderIndex is the Raft index that a response reflects. Pass it as ?index= to wait for a
	// newer state.
	HeaderIndex = "X-Framedb-Index"
	// HeaderStaleness is the time since the agent last heard from the leader, in milliseconds.
	// It is 0 on the leader.
	HeaderStaleness = "X-Framedb-Staleness"
	// HeaderMinIndex requests a response that reflects at least this index, typically that of
	// the caller's last change. On a request that changes a mapping, it tells the agent that
	// the caller tracks indexes, so the agent can respond before it has applied the change
	// locally.
	HeaderMinIndex = "X-Framedb-Min-Index"
	// HeaderDeployment carries Status.Deployment. An agent of another deployment refuses the
	// request. This protects against addresses that have been reused.
	HeaderDeployment = "X-Framedb-Deployment"
	// HeaderCode and HeaderField carry Error.Code and Error.Field in responses without a body
	// (HEAD).
	HeaderCode  = "X-Framedb-Code"
	HeaderField = "X-Framedb-Field"
	// HeaderMessage carries Error.Message there, percent-encoded.
	HeaderMessage = "X-Framedb-Message"
	// HeaderRequestID carries the RequestID of a mutation.
	HeaderRequestID = "Idempotency-Key"
)

// Limits of the HTTP API.
const (
	// MaxBody bounds a JSON body, in bytes.
	MaxBody = 1 << 20
	// MaxPage bounds ?limit= of GET /v1/sources and GET /v1/frames/{source}.
	MaxPage = 10_000
	// MaxDecrements bounds the keys of one POST …/decr.
	MaxDecrements = 10_000
)

// Failure is the body of every error response.
type Failure struct {
	Success bool `json:"success"` // always false
	Error
	// RetryAfterMS is Error.RetryAfter in milliseconds. The Retry-After header has only whole
	// seconds.
	RetryAfterMS int64 `json:"retry_after_ms,omitempty"`
}

// FailureOf returns the response body for err.
func FailureOf(err *Error) Failure {
	return Failure{Error: *err, RetryAfterMS: err.RetryAfter.Milliseconds()}
}

// Status returns the HTTP status of the failure.
func (f *Failure) Status() int { return f.Code.HTTPStatus() }

// CreateCluster is the body of POST /v1/clusters.
type CreateCluster struct {
	Name ClusterName `json:"name"`
	ClusterSpec
	// Metadata is Cluster.Metadata.
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// NotAcrossNodes declines the default of [ClusterSpec.GoesAcrossNodes]. In JSON, it is "across_nodes": false.
	NotAcrossNodes bool `json:"-"`
}

// RemovedCluster is the response to DELETE /v1/clusters/{name}. It reports what happened
// to the cluster's mappings.
type RemovedCluster struct {
	Moved    []Mapping `json:"moved"`    // with their new clusters
	Unmapped []Mapping `json:"unmapped"` // removed, because the node tag has no other cluster
}

// Resolved is an instance and its URL. Socket is set only if the responding agent runs on
// the instance's node.
type Resolved struct {
	Instance
	// URL is redis://host:port/0 or mysql://host:port, without credentials.
	URL string `json:"url"`
	// Engine is the database engine of a persistent instance. It is empty for a Redis member,
	// and until the server has been queried.
	Engine Engine `json:"engine,omitempty"`
}

// Source is a source and its mappings.
type Source struct {
	Source   SourceID  `json:"source_id"`
	Mappings []Mapping `json:"mappings"`
}

// SourceRoutes is a source and the routes to its clusters.
type SourceRoutes struct {
	Source SourceID `json:"source_id"`
	Routes []Route  `json:"routes"`
}

// Route is one mapping with the members of its cluster.
type Route struct {
	Mapping
	// Members does not depend on which agent responds. Use a member's Socket only on its Node,
	// and verify the server's identity: on another machine, the same path may lead to a
	// different server.
	Members []Instance `json:"members"`
}

// CreateMapping is the body of POST /v1/sources/{source}/mappings. Cluster defaults to the
// least loaded cluster on the node tag.
type CreateMapping struct {
	NodeTag  NodeTag         `json:"node_tag"`
	Cluster  ClusterName     `json:"cluster,omitempty"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
	// Placed sets [Mapping.Placed].
	Placed bool `json:"placed,omitempty"`
}

// UpdateMapping is the body of PATCH /v1/sources/{source}/mappings/{tag}:
// a cluster to move to, new metadata, or a new value of [Mapping.Placed]. Give exactly one.
type UpdateMapping struct {
	Cluster  ClusterName     `json:"cluster,omitempty"`
	Metadata json.RawMessage `json:"metadata,omitempty"`
	Placed   *bool           `json:"placed,omitempty"`
}

// NodeLabel is the body of PUT /v1/nodes/{name}/label.
type NodeLabel struct {
	Label NodeTag `json:"label"`
}

// DrainNode is the body of PUT /v1/nodes/{name}/drain.
type DrainNode struct {
	// Draining starts the drain if true and ends it if false.
	Draining bool `json:"draining"`
}

// FailoverCluster is the body of POST /v1/clusters/{name}/failover. If To is empty,
// Sentinel chooses among the replicas that are in sync.
type FailoverCluster struct {
	To FrameDBID `json:"to,omitempty"`
	// Force makes To the master of a cluster that waits for other members, and gives up the writes
	// that To lacks.
	Force bool `json:"force,omitempty"`
}

// TransferLeadership is the body of POST /v1/raft/transfer. If To is empty, Raft chooses
// the most up-to-date voter.
type TransferLeadership struct {
	To NodeName `json:"to,omitempty"`
}

// Credentials is the response to GET /v1/credentials. It holds the credentials of the
// deployment or, with ?framedb_id=ID, those of one instance.
type Credentials struct {
	Password string `json:"password"`
	// Former is the previous password. It is set during a password change, when the database
	// may not have the new one yet.
	Former string `json:"former,omitempty"`
	// User and Database are set for persistent instances.
	User     string `json:"user,omitempty"`
	Database string `json:"database,omitempty"`
}

// HealthReport is the response to GET /healthz and GET /readyz.
type HealthReport struct {
	Status string `json:"status"` // "ok" or "ready"
}
