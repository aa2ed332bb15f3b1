package wire

// Use is a number of references to one frame, to be retained or leased.
type Use struct {
	// Key is the count key, ref__P__n.
	Key string `json:"key"`
	// By is the number of references (1..MaxDecrementBy).
	By int64 `json:"by"`
}

// Used is the result of one [Use].
type Used struct {
	Key string `json:"key"`
	// Missing reports that no reference was added or leased: the count does not exist, is not
	// positive, or is lower than the lease claims.
	Missing bool `json:"missing,omitempty"`
	// Count is the frame's current reference count.
	Count int64 `json:"count"`
}

// RetainFrames is the body of POST /v1/frames/{source}/retain. The Idempotency-Key header
// makes it safe to retry.
type RetainFrames struct {
	NodeTag NodeTag `json:"node_tag,omitempty"`
	Uses    []Use   `json:"uses"`
}

// UseResults is the response to [RetainFrames] and [TakeLease], in request order.
type UseResults struct {
	Results []Used `json:"results"`
}

// LeasePlace selects the cluster of a lease, either by name or through the mapping of
// Source on NodeTag. Without a tag, the nearest mapping is used. If Source is set, all
// frames must belong to it.
type LeasePlace struct {
	Cluster ClusterName `json:"cluster,omitempty"`
	Source  SourceID    `json:"source,omitempty"`
	NodeTag NodeTag     `json:"node_tag,omitempty"`
}

// TakeLease is the body of POST /v1/leases/{lease}. The Idempotency-Key header makes it
// safe to retry.
type TakeLease struct {
	LeasePlace
	// TTL is the time until the lease expires, in milliseconds.
	TTL  int64 `json:"ttl_ms"`
	Uses []Use `json:"uses"`
	// Add increases the reference counts. By default, the lease takes over references that the
	// writer already counted for this consumer.
	Add bool `json:"add,omitempty"`
}

// RenewLease is the body of POST /v1/leases/{lease}/renew.
type RenewLease struct {
	LeasePlace
	TTL int64 `json:"ttl_ms"`
}

// PutBack is the body of POST /v1/leases/{lease}/put-back. The Idempotency-Key header
// makes it safe to retry. The response is [DecrementResults].
type PutBack struct {
	LeasePlace
	Decrements []Decrement `json:"decrements"`
}

// LeaseReleased is the response to POST /v1/leases/{lease}/release.
type LeaseReleased struct {
	Frames  int64 `json:"frames"`  // frames that were released or were already gone
	Deleted int64 `json:"deleted"` // data keys deleted because their count reached zero
}

// Lease describes a lease that holds references.
type Lease struct {
	ID string `json:"id"`
	// Left is the time until expiry, in milliseconds. It is 0 for an expired lease.
	Left   int64 `json:"left_ms"`
	Frames int64 `json:"frames"` // number of frames held
}

// Leases is the response to GET /v1/leases, sorted by expiry.
type Leases struct {
	Leases []Lease `json:"leases"`
}

// SweepCluster is the body of POST /v1/clusters/{name}/sweep.
type SweepCluster struct {
	// DryRun scans once and deletes nothing.
	DryRun bool `json:"dry_run,omitempty"`
}

// Swept is the response to [SweepCluster].
type Swept struct {
	Keys int64 `json:"keys"` // number of keys scanned
	// Suspects counts frames that look orphaned. Found counts the suspects that were still
	// orphaned after the grace period and were deleted. Unlinked counts their keys. The map
	// keys are "data" (no count), "count" (no data) and "spent" (count at or below zero).
	Suspects map[string]int64 `json:"suspects"`
	Found    map[string]int64 `json:"found"`
	Unlinked int64            `json:"unlinked"`
	// More reports that there were more suspects than one sweep can track.
	More bool `json:"more,omitempty"`
}
