package replicawait

import (
	"cmp"
	"errors"
	"regexp"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

const (
	// step is the longest single WAIT. Between two steps, a write notices that the cluster has shrunk.
	step = 250 * time.Millisecond

	// minRate is the slowest replication that a write allows for, in bytes per second.
	minRate = 10 << 20

	// maxLag is the silence after which the only replica counts as offline, in seconds.
	maxLag = 5
)

// Cluster is what a write needs to know about its cluster.
type Cluster interface {
	// JoinedMembers returns the result of the function JoinedMembers for the last known members.
	JoinedMembers() int
	// RecheckMembers asks for the current members in the background.
	RecheckMembers()
}

// Master is the connection that has made a write.
type Master interface {
	// Wait sends WAIT, and returns its reply.
	Wait(replicas int, timeout time.Duration) (int64, error)
	// Replication returns the reply to INFO replication.
	Replication() (string, error)
}

// JoinedMembers returns how many of a cluster's members count for its writes.
func JoinedMembers(members []wire.Instance) int {
	if len(members) == 0 {
		return 0
	}
	return cmp.Or(members[0].JoinedMembers, len(members))
}

// Write is the wait of one put, delete or frame. Python's _transport/replicas.py has the same rule.
//
// A write needs half of the members as replicas, rounded down, so that a majority has it. A caller
// may ask for more, or for none. Two members would stop with the loss of either, so their writes wait
// only while the replica is online.
type Write struct {
	wish    Wait
	cluster Cluster
	// Limit is the longest time that the write waits.
	Limit time.Duration
}

// OfWrite returns the wait for a write of so many bytes. A nil cluster has one member.
func (w Wait) OfWrite(cluster Cluster, bytes int64) Write {
	limit := MaxTimeout
	if w.Timeout > 0 {
		limit = w.Timeout
	}
	return Write{wish: w, cluster: cluster, Limit: limit + time.Duration(bytes/minRate)*time.Second}
}

// needs returns the number of replicas that must confirm the write now.
func (w Write) needs() (replicas int, onlyIfOnline bool) {
	if w.wish.Replicas < 0 || w.cluster == nil {
		return max(w.wish.Replicas, 0), false
	}

	members := w.cluster.JoinedMembers()
	return max(w.wish.Replicas, members/2), members == 2 && w.wish.Replicas == 0
}

// IsNeeded reports whether the write may have to wait.
func (w Write) IsNeeded() bool {
	replicas, _ := w.needs()
	return replicas > 0
}

// FirstStep returns the arguments of a WAIT that the caller may send together with the write, or 0
// replicas if there is none. If that many replicas confirm, the caller need not call Await.
func (w Write) FirstStep() (replicas int, timeout time.Duration) {
	replicas, onlyIfOnline := w.needs()
	if onlyIfOnline {
		return 0, 0
	}
	return replicas, stepWithin(w.Limit)
}

// stepWithin never returns 0 ms, which Redis takes as no limit.
func stepWithin(left time.Duration) time.Duration { return max(min(left, step), time.Millisecond) }

// Await returns nil once enough replicas have all that the connection has written.
//
// Errors: one for IsUnconfirmed after the Limit, and that of Interrupted.
func (w Write) Await(master Master) error {
	deadline := time.Now().Add(w.Limit)
	for {
		replicas, onlyIfOnline := w.needs()
		if replicas == 0 {
			return nil
		}
		if onlyIfOnline {
			info, err := master.Replication()
			if err != nil {
				return Interrupted(err)
			}
			if redisinfo.Field(info, "role") != "master" {
				return Interrupted(errors.New("the master has become a replica"))
			}
			if !hasOnlineReplica(info) {
				return nil
			}
		}

		confirmed, err := master.Wait(replicas, stepWithin(time.Until(deadline)))
		if err != nil {
			return Interrupted(err)
		}
		if confirmed >= int64(replicas) || time.Now().After(deadline) {
			return Wait{Replicas: replicas, Timeout: w.Limit}.CheckCount(confirmed)
		}

		if w.cluster != nil {
			w.cluster.RecheckMembers()
		}
	}
}

// onlineReplica leaves out a replica at offset 0, which still loads its copy.
var onlineReplica = regexp.MustCompile(`state=online,offset=[1-9]\d*,lag=(\d+)`)

func hasOnlineReplica(info string) bool {
	for _, match := range onlineReplica.FindAllStringSubmatch(info, -1) {
		if lag, err := strconv.Atoi(match[1]); err == nil && lag < maxLag {
			return true
		}
	}
	return false
}
