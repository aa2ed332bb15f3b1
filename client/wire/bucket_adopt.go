package wire

// AdoptBucket is the body of POST /v1/buckets/{name}/adopt. No field is required.
type AdoptBucket struct {
	// Node has the bucket's folder below its bodies_dir. The default is the node of the agent that is asked.
	Node NodeName `json:"node,omitempty"`
	// Identity chooses among several folders of the name. It is the part of a folder's name after the dot.
	Identity string `json:"identity,omitempty"`
	// Size replaces the size that the bucket had, as UpdateBucket.Size does. It is required for a
	// folder without a description, which only data format 6 has written.
	Size *string `json:"size,omitempty"`
	// Password is that of the user of an external database. A folder holds no password.
	Password string `json:"password,omitempty"`
	// Single takes the bucket out of its set.
	Single bool `json:"single,omitempty"`
	// Rebuild makes a new database from the records of the bodies, and keeps the former one.
	Rebuild bool `json:"rebuild,omitempty"`
}

// AdoptedBucket answers POST /v1/buckets/{name}/adopt.
type AdoptedBucket struct {
	Bucket Bucket `json:"bucket"`
	// Folder is the path of the folder on the bucket's node.
	Folder string `json:"folder"`
	// LastRebuild reports the last rebuild of the folder. It is nil if there was none, or if it has not
	// ended. Repeat the request without Rebuild once the bucket is ready, to get it.
	LastRebuild *BucketRebuild `json:"last_rebuild,omitempty"`
	// FormerExpire has the rules that the folder names, and the bucket has not got. The folder may be
	// older than their removal.
	FormerExpire ExpiryRules `json:"former_expire,omitempty"`
}

// Adoption says how a bucket is being adopted.
type Adoption string

// The kinds of adoption.
const (
	// AdoptionAsIs uses the database that the bucket had.
	AdoptionAsIs Adoption = "as_is"
	// AdoptionRebuild makes a new one from the records of the bodies.
	AdoptionRebuild Adoption = "rebuild"
	// AdoptionRebuilding follows AdoptionRebuild once the former database is set aside.
	AdoptionRebuilding Adoption = "rebuilding"
)
