package wire

// Move is a planned move of a placed source, as GET /v1/balance lists them.
type Move struct {
	Source  SourceID    `json:"source_id"`
	NodeTag NodeTag     `json:"node_tag"`
	From    ClusterName `json:"from"`
	To      ClusterName `json:"to"`
	// Camera is set if the decoding of the source's camera moves too, which pauses it.
	Camera bool `json:"camera,omitempty"`
}

// DrainStatus is the response to GET /v1/nodes/{name}/drain. For a node that is not draining,
// it tells what a drain would find.
type DrainStatus struct {
	// Pending lists what the drain waits for: placed sources that have yet to move, the
	// frames that consumers have yet to finish, and what the node has yet to send from its disk.
	Pending []DrainItem `json:"pending"`
	// Staying lists what the drain does not move.
	Staying []DrainItem `json:"staying"`
	// Drained is true if the node's drain is complete: both lists are empty, and it has handed over its
	// vote and its clusters as far as other nodes can take them.
	Drained bool `json:"drained,omitempty"`
}

// DrainItem is a source that still uses a node, a persistent instance with data there, or a cluster
// there that could not be queried. Without a name, it is about the node's agent.
type DrainItem struct {
	Source  SourceID    `json:"source_id,omitempty"`
	Cluster ClusterName `json:"cluster,omitempty"`
	Reason  string      `json:"reason"`
	// Command is a shell command that moves or shows what stays. Words in capitals are placeholders.
	Command  string    `json:"command,omitempty"`
	Instance FrameDBID `json:"framedb_id,omitempty"`
}
