package web

import (
	"fmt"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/raftstore/state"
)

// ReplicaWait reads ?ack= and ?wait= of a write to an instance. It refuses a wait that cannot succeed.
func ReplicaWait(c *gin.Context, view func() *state.View, id wire.FrameDBID) (replicawait.Wait, error) {
	wait, err := parseReplicaWait(c)
	if err != nil || wait.Replicas <= 0 {
		return wait, err
	}

	v := view()
	if _, isPersistent := v.Persistent(id); isPersistent {
		return wait, wire.InField("ack", fmt.Errorf("%s is not a cluster, so it has no replicas to wait for: leave it out", id))
	}

	name, _, isMember := id.SplitMember()
	if !isMember {
		name = wire.ClusterName(id)
	}
	if cluster, found := v.Cluster(name); found && wait.Replicas >= cluster.Replicas {
		return wait, wire.InField("ack", fmt.Errorf("replicated:%d needs %d members, and cluster %s has %d: request fewer, or scale the cluster",
			wait.Replicas, wait.Replicas+1, name, cluster.Replicas))
	}
	return wait, nil
}

func parseReplicaWait(c *gin.Context) (wait replicawait.Wait, err error) {
	if query := c.Request.URL.RawQuery; !strings.Contains(query, "ack=") && !strings.Contains(query, "wait=") {
		return wait, nil
	}
	q, err := QueryOf(c)
	if err != nil {
		return wait, err
	}

	ack := wire.Ack(q.Get("ack"))
	if ack == wire.AckMaster {
		return replicawait.Wait{Replicas: replicawait.MasterOnly}, nil
	}
	if ack == "" {
		timeout, err := ParseWait(q, 0)
		return replicawait.For(0, timeout), err
	}
	if ack.Validate() != nil || ack.Replicas() == 0 {
		return wait, wire.InField("ack", fmt.Errorf("%q is not allowed here: give master, or replicated:n with n from 1 to %d",
			Clip(string(ack)), wire.MaxReplicas-1))
	}

	wait.Replicas = ack.Replicas()
	wait.Timeout, err = ParseWait(q, replicawait.DefaultTimeout)
	if err != nil || wait.Validate() != nil {
		return wait, wire.InField("wait", fmt.Errorf("%q is not a valid wait for replicas: give 1ms to %v", Clip(q.Get("wait")), replicawait.MaxTimeout))
	}
	return wait, nil
}
