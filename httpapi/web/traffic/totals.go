package traffic

import (
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Totals is the traffic of one process since its start. That process is the agent of Node, or the master of Cluster.
type Totals struct {
	Node    wire.NodeName    `json:"node,omitempty"`
	Cluster wire.ClusterName `json:"cluster,omitempty"`
	// Run identifies the process. Only the totals of one run can be subtracted.
	Run string    `json:"run"`
	At  time.Time `json:"at"`
	// Requests counts an agent's requests for objects. It is 0 for a cluster.
	Requests int64 `json:"requests"`
	Received int64 `json:"received_bytes"`
	Sent     int64 `json:"sent_bytes"`
}

// sums adds up many series, and outlasts them.
type sums struct{ requests, received, sent atomic.Int64 }

// Totals returns all requests, but only the bytes of persistent instances. Redis counts the bytes of
// clusters better, because it also sees the programs that connect directly.
func (m *Meter) Totals() Totals {
	return Totals{
		At:       time.Now(),
		Requests: m.ofStorage.requests.Load() + m.ofOthers.requests.Load(),
		Received: m.ofStorage.received.Load(),
		Sent:     m.ofStorage.sent.Load(),
	}
}
