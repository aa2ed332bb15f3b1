package wire

// Bucket is a persistent instance with Bodies, as /v1/buckets shows it.
type Bucket struct {
	PersistentInstance
	// Bytes is the exact size of all objects. It is nil if the bucket was not asked, as after a change,
	// or did not answer.
	Bytes *int64 `json:"bytes,omitempty"`
	// Unreachable says why the bucket did not answer.
	Unreachable string `json:"unreachable,omitempty"`
	// Copies is 1 if one disk holds the only copy of the bodies or of their names. It is 0 if a store
	// and a database keep both, whose copies FrameDB cannot count. It is 3 if FrameDB keeps three.
	Copies int `json:"copies,omitempty"`
	// Links takes the place of PersistentInstance.Links, and adds the state of each.
	Links []LinkStatus `json:"links,omitempty"`
}

// CreateBucket is the body of POST /v1/buckets. Only Name is required.
type CreateBucket struct {
	Name FrameDBID `json:"name"`
	// NodeTag chooses the nodes. By default it is the first tag of the agent that is asked, whose node
	// then gets the bucket. If that node has no tag, the bucket has none, and a set takes all nodes.
	NodeTag NodeTag `json:"node_tag,omitempty"`
	// Node, Store and Size are those of Bodies.
	Node  NodeName `json:"node,omitempty"`
	Store string   `json:"store,omitempty"`
	Size  string   `json:"size,omitempty"`
	// Identity creates a bucket again on the database and the bodies that it had. See Bodies.
	Identity string `json:"identity,omitempty"`
	// Engine is that of Bodies. The members that a set gets later have the engine of the earlier ones.
	Engine Engine `json:"engine,omitempty"`
	// EachNode creates a set: the bucket NAME-NODE on each live node of the tag that is not draining.
	// A repeated request adds the missing ones, and leaves the others unchanged. New members get the
	// set's Size, External and Backup, unless the request has its own.
	EachNode bool `json:"each_node,omitempty"`
	// Copies is 3 for a bucket whose objects lie on three nodes of its tag. With Store, those have only the database.
	Copies int `json:"copies,omitempty"`
	// External keeps the names in an existing database, and Password is that of its user.
	External *ExternalStorage `json:"external,omitempty"`
	Password string           `json:"password,omitempty"`
	Backup   *BackupPlan      `json:"backup,omitempty"`
}

// CreatedBuckets answers POST /v1/buckets.
type CreatedBuckets struct {
	// Buckets has the bucket, or with EachNode that of each usable node.
	Buckets []Bucket `json:"buckets"`
	// Existing names those of Buckets that the set had already.
	Existing []FrameDBID `json:"existing,omitempty"`
	// Skipped names the nodes of the tag that are down, draining, ephemeral or of the control plane.
	Skipped []NodeName `json:"skipped,omitempty"`
}

// UpdateBucket is the body of PATCH /v1/buckets/{name}. Absent fields stay as they are.
type UpdateBucket struct {
	// Size replaces Bodies.Size. "", "0" and "none" remove the limit.
	Size     *string          `json:"size,omitempty"`
	External *ExternalStorage `json:"external,omitempty"`
	Password *string          `json:"password,omitempty"`
	// Copies set to 3 adds two copies to a bucket that has one. There is no way back.
	Copies int `json:"copies,omitempty"`
	// Backup replaces the backup plan. An empty plan disables backups.
	Backup *BackupPlan `json:"backup,omitempty"`
	// Expire sets or removes the rules of the folders that it names. The other rules stay.
	Expire ExpiryRules `json:"expire,omitempty"`
}
