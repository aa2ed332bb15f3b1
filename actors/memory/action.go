package memory

import (
	"fmt"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// Action is one step of a plan.
type Action interface {
	// String describes the action in a few words, for logs and reasons.
	String() string
}

// Apply passes a spec to the driver.
type Apply struct {
	Spec wire.ClusterSpec
	// Generation is the generation of Spec. It is 0 if Spec was enlarged because surplus
	// members cannot leave yet, or if its TLS cannot change yet.
	Generation uint64
}

// Failover asks Sentinel to make another member master.
type Failover struct {
	// Sentinels lists the Sentinels that would choose a suitable replica. One of them is
	// asked.
	Sentinels []wire.Endpoint
	// Pause is the running master that hands over, or zero. Its writes are paused until it
	// stops or becomes a replica of its successor, so no acknowledged write is lost.
	Pause wire.Endpoint
	// Heirs are the replicas that Sentinel may choose. The failover starts once they have all
	// of the master's writes.
	Heirs []wire.Endpoint
	// Fence says that the paused master is fenced as well; see fence.go.
	Fence bool
}

// KeepPaused extends the pause of a master whose successor is being promoted.
type KeepPaused struct {
	Member wire.FrameDBID
	Redis  wire.Endpoint
}

// Unfence removes the fence that a hand-over left on a member.
type Unfence struct {
	Member wire.FrameDBID
	Redis  wire.Endpoint
}

// Follow makes a former master a replica of its successor.
type Follow struct {
	Member        wire.FrameDBID
	Redis, Master wire.Endpoint
}

// Restart restarts a member's Redis as a replica.
type Restart struct{ Member wire.FrameDBID }

// SentinelSet changes settings at one Sentinel.
type SentinelSet struct {
	Member   wire.FrameDBID
	Sentinel wire.Endpoint
	Options  map[string]string
	// InfoPeriod is set too, unless it is 0.
	InfoPeriod time.Duration
	// Failover is the permission to set for SENTINEL FAILOVER, unless it is empty.
	Failover sentinel.Permission
}

// SentinelReset makes one Sentinel forget members that are gone.
type SentinelReset struct {
	Member   wire.FrameDBID
	Sentinel wire.Endpoint
}

// ConfigSet changes settings of one Redis.
type ConfigSet struct {
	Member  wire.FrameDBID
	Redis   wire.Endpoint
	Options map[string]string
}

// ServeTag points the tag's socket at a member.
type ServeTag struct {
	Tag    wire.NodeTag
	Member wire.FrameDBID
}

// Purge removes the cluster's servers and data, and then its row.
type Purge struct{}

func (a Apply) String() string         { return fmt.Sprintf("deploy %d members", a.Spec.Replicas) }
func (a Failover) String() string      { return "start a failover" }
func (a Follow) String() string        { return fmt.Sprintf("have %s follow the new master", a.Member) }
func (a KeepPaused) String() string    { return fmt.Sprintf("pause writes on %s", a.Member) }
func (a Unfence) String() string       { return fmt.Sprintf("unfence %s", a.Member) }
func (a Restart) String() string       { return fmt.Sprintf("restart %s", a.Member) }
func (a SentinelSet) String() string   { return fmt.Sprintf("set up the Sentinel of %s", a.Member) }
func (a SentinelReset) String() string { return fmt.Sprintf("reset the Sentinel of %s", a.Member) }
func (a ConfigSet) String() string     { return fmt.Sprintf("set up %s", a.Member) }
func (a ServeTag) String() string {
	return fmt.Sprintf("point the socket of %s at %s", a.Tag, a.Member)
}
func (a Purge) String() string { return "remove the cluster" }
