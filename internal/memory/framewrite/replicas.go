package framewrite

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/replicawait"
)

// defaultReplicaTimeout is for a caller who names a number of replicas.
const defaultReplicaTimeout = time.Second

// replicaWait is the wait for replicas of one call. Its first step travels with the write.
type replicaWait struct {
	replicawait.Write
	repeatable bool

	asked     int  // replicas in the WAIT of this attempt, or 0 if it has sent none
	isPending bool // this attempt has written, and too few replicas have confirmed that yet
}

func (o *Options) replicaWait(m *redismaster.Client, bytes int) replicaWait {
	wish := replicawait.Wait{Replicas: o.Replicas, Timeout: max(o.ReplicaTimeout, 0)}
	if o.Replicas > 0 {
		wish.Timeout = cmp.Or(wish.Timeout, defaultReplicaTimeout)
	}
	return replicaWait{Write: wish.OfWrite(m, int64(bytes)), repeatable: o.Once}
}

// flush sends the buffered write, and then the first WAIT.
func (w *replicaWait) flush(cn *redismaster.Conn) error {
	var timeout time.Duration
	w.asked, timeout = w.FirstStep()
	if err := cn.Flush(); err != nil || w.asked == 0 {
		return err
	}

	// WAIT has a flush of its own, so that Sent is accurate for the write.
	cn.Command("WAIT", strconv.Itoa(w.asked), redismaster.Milliseconds(timeout))
	return cn.Flush()
}

// readFirstStep returns the error of the write, or else reads the reply to the first WAIT.
func (w *replicaWait) readFirstStep(cn *redismaster.Conn, done bool, err error) error {
	if w.asked == 0 {
		w.isPending = done && err == nil && w.IsNeeded()
		return err
	}
	if err != nil {
		cn.Broken = true // the reply to WAIT is still unread
		return err
	}

	reply, err := cn.Reply(0)
	if isLost(err) {
		return err
	}
	confirmed, _ := reply.(int64)
	w.isPending = done && confirmed < int64(w.asked)
	return nil
}

// finish ends an attempt that has succeeded so far.
func (w *replicaWait) finish(ctx context.Context, cn *redismaster.Conn) error {
	if !w.isPending {
		return nil
	}
	w.isPending = false

	err := cn.AwaitReplicas(ctx, w.Write)
	switch {
	case err == nil:
		return nil
	case replicawait.IsUnconfirmed(err):
		return redismaster.Final(err)
	case w.repeatable:
		return err
	}

	cn.Broken = true
	return redismaster.Final(redismaster.WithCode(wire.CodeOutcomeUnknown, "the write may or may not have been kept", err))
}
