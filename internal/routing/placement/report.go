package placement

import (
	"context"
	"encoding/json"

	"github.com/framedb/framedb/client/wire"
)

// callPrefix tells this package's requests from the others on the Raft port. JSON follows it.
const callPrefix = "placement\n"

// Network is the part of raftstore.Store that reaches another agent's [Host].
type Network interface {
	Call(ctx context.Context, to wire.NodeName, request []byte) ([]byte, error)
}

// request asks an agent for its report, unless it has Stop, Verdict or Check.
type request struct {
	// Try lists the dark cameras of other nodes, from which this node should try to get a picture.
	Try []wire.SourceID `json:"try,omitempty"`
	// Stop is answered when the camera has stopped.
	Stop *stopOrder `json:"stop,omitempty"`
	// Verdict asks the leader for its verdict.
	Verdict bool `json:"verdict,omitempty"`
	// Check asks for each of these ports whether the agent reaches it.
	Check []port `json:"check,omitempty"`
}

// stopOrder stops a camera that is about to move away from its mapping with this ModifyIndex.
type stopOrder struct {
	Source      wire.SourceID `json:"source_id"`
	ModifyIndex uint64        `json:"modify_index"`
}

// report is what an agent tells the leader in each round.
type report struct {
	Index     uint64                    `json:"index"` // of its view
	DiskFull  bool                      `json:"disk_full,omitempty"`
	DiskHangs bool                      `json:"disk_hangs,omitempty"`
	Cameras   map[wire.SourceID]reading `json:"cameras,omitempty"`
	// Gave lists the cameras that have recently left this node while they were streaming.
	Gave []wire.SourceID `json:"gave,omitempty"`
	// Sees lists the cameras of request.Try whose latest trial has brought a picture.
	Sees []wire.SourceID `json:"sees,omitempty"`
}

// reading is the state of a camera on its node. The counts may start again at any time.
type reading struct {
	Streaming    bool   `json:"streaming,omitempty"`
	LoginRefused bool   `json:"login_refused,omitempty"`
	Held         bool   `json:"held,omitempty"`     // by a stopOrder
	TooSlow      bool   `json:"too_slow,omitempty"` // its only trouble is that decoding falls behind
	Trouble      string `json:"trouble,omitempty"`
	Decoded      int64  `json:"decoded,omitempty"`
	Damaged      int64  `json:"damaged,omitempty"`
	// Stored counts the frames that the cluster has taken, or has counted as skipped.
	Stored int64 `json:"stored,omitempty"`
}

// ask sends a request to an agent, and decodes its answer.
func ask[T any](ctx context.Context, network Network, to wire.NodeName, req request) (answer T, err error) {
	text, err := json.Marshal(req)
	if err != nil {
		return answer, err
	}

	text, err = network.Call(ctx, to, append([]byte(callPrefix), text...))
	if err != nil {
		return answer, err
	}

	err = json.Unmarshal(text, &answer)
	return answer, err
}
