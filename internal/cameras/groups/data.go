package groups

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// checkData refuses named data that the frame cannot take.
//
// Errors: ErrInvalidArgument, ErrTooLarge.
func (h *Hub) checkData(d *groupstore.Delivery, changes []wire.NamedData) error {
	if len(changes) == 0 {
		return nil
	}
	return groupstore.CheckData(d, changes)
}

// answerGet sends the named data of a frame.
func (c *Consumer) answerGet(conn net.Conn, get *wire.GetData) error {
	data, release, err := c.get(c.ctx, get)
	if err != nil {
		return c.refuse(conn, err)
	}
	defer release()

	var bytes net.Buffers
	if data.Length > 0 {
		bytes = append(bytes, data.Bytes)
	}
	return send(conn, wire.ConsumeAnswer{Data: data}, bytes)
}

// get reads the named data of a frame that the consumer holds. Its bytes are valid until release.
//
// Errors: ErrConflict (the consumer does not hold the frame), ErrNotFound, ErrUnavailable.
func (c *Consumer) get(ctx context.Context, get *wire.GetData) (data *wire.NamedData, release func(), err error) {
	h, cluster, err := c.readable(get.ID)
	if err != nil {
		return nil, nil, err
	}
	key, format, err := groupstore.FindData(&h.Delivery, get.Name)
	if err != nil {
		return nil, nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, getTimeout)
	defer cancel()
	batch, current, err := cluster.GetMarked(ctx, []string{key}, []frames.Marked{{Frame: h.Frame, Mark: h.Mark}})
	if errors.Is(err, context.DeadlineExceeded) {
		err = wire.Errorf(wire.CodeUnavailable, "cluster %s does not answer", cluster.Name())
	}
	if err != nil {
		return nil, nil, err
	}

	value := batch.Frames[0]
	if value.Missing || !current[0] {
		batch.Release()
		return nil, nil, wire.Errorf(wire.CodeNotFound, "frame %s was deleted, overwritten or lost with its cluster's data: return it, and the group counts it", get.ID)
	}
	return &wire.NamedData{Name: get.Name, Format: format, Length: int64(len(value.Data)), Bytes: value.Data}, batch.Release, nil
}

// readable returns a frame that the program holds, and its cluster. A token bounds the sources that a
// consumer names, but not the frames that it claims when it reconnects, so the source is checked again.
func (c *Consumer) readable(id string) (membership.Held, *frames.Cluster, error) {
	all := c.memberships.Lock()
	defer all.Unlock()

	h, m := all.Find(id)
	if m != nil && !h.Unsent && plan.Matches(c.spec.Sources, h.Frame.Source()) {
		return h, m.Cluster(), nil
	}
	if err := all.CheckClaim(id, time.Now()); err != nil {
		return h, nil, err
	}
	return h, nil, wire.Errorf(wire.CodeConflict, "frame %.200q is finished, or has gone back to the group: get its data while you hold it", id)
}
