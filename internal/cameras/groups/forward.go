package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/groups/framedata"
	"github.com/framedb/framedb/internal/cameras/groups/membership"
	"github.com/framedb/framedb/internal/cameras/groups/plan"
	"github.com/framedb/framedb/internal/lib/buffers"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/raftstore/state"
)

// orderWait is how long a stage with spread keeps a camera's frame until it has finished the older ones.
const orderWait = 2 * time.Second

// forward acknowledges a frame and hands it on to the stage's source. It ignores a frame that the
// consumer does not hold. After an error, the consumer still holds the frame. If the consumer uses several
// clusters and the frame's is slow or down, the frame is handed on later. buffer holds f's data, or is nil.
//
// Errors: ErrInvalidArgument, ErrTooLarge, ErrForbidden, ErrConflict (the stage has given
// up the frame's source), ErrUnavailable, ErrOutcomeUnknown, ErrOverloaded.
func (c *Consumer) forward(ctx context.Context, f *wire.Forward, buffer *buffers.Buffer) error {
	if !c.spec.Forward {
		return wire.InField("forward", wire.Errorf(wire.CodeInvalidArgument, "the consumer is no stage: connect with forward set"))
	}
	h, m := c.find(f.ID)
	if m == nil || h.Unsent {
		return c.forwardUnheld(f.ID)
	}
	d := &h.Delivery
	v, target, err := c.stageOf(ctx, d.Frame.Source(), m.Cluster().Name())
	if err != nil {
		return err
	}
	meta, err := groupstore.ForwardedMeta(d, target.Origin(), f.Meta, cmp.Or(h.Shown, framedata.PickSize(d.Sizes, c.spec.Size)))
	if err != nil {
		return err
	}
	if err := c.hub.checkData(d, f.Data); err != nil {
		return err
	}
	c.prepareRecording(ctx, v, target)

	step := &membership.Forwarding{Target: target, Buffer: buffer, Forwarding: groupstore.Forwarding{Mark: d.Mark, To: target.Source, Format: d.Format, Meta: meta, Data: f.Data}}
	step.OrderWait = orderWait
	m.BeginForward(step)
	err = c.awaitUpdates(ctx)
	if err := m.EndForward(step, f.ID, &h, err); err != nil {
		return err
	}

	c.reader.EndLoan(f.ID)
	c.times.observe(&h, time.Now())
	return nil
}

// find returns a held frame and its membership, which is nil if the consumer does not hold the frame.
func (c *Consumer) find(id string) (membership.Held, *membership.Membership) {
	all := c.memberships.Lock()
	defer all.Unlock()

	return all.Find(id)
}

// noteShown notes the pixels to which a stage's boxes refer, if the size's name does not give them.
func (c *Consumer) noteShown(f *wire.ConsumedFrame) {
	if !c.spec.Forward || f.Width == 0 {
		return
	}
	_, size, _ := wire.ParseDataKey(f.Key)
	if width, height := framedata.Dimensions(size); width == f.Width && height == f.Height {
		return
	}

	all := c.memberships.Lock()
	defer all.Unlock()
	all.Amend(f.ID, func(h membership.Held) membership.Held {
		h.Shown = fmt.Sprintf("%dx%d", f.Width, f.Height)
		return h
	})
}

// forwardUnheld answers for a frame that is finished, or that others have got. A consumer that has
// reconnected may also hold it on a cluster that it has not reached yet. After the timeout, the
// program goes on, and that cluster delivers the frame again if it returns.
func (c *Consumer) forwardUnheld(id string) error {
	all := c.memberships.Lock()
	defer all.Unlock()
	if err := all.CheckClaim(id, time.Now()); err != nil {
		return err
	}

	c.reader.EndLoan(id)
	all.DropClaim(id)
	return nil
}

// stageOf returns the mapping to which the consumer forwards a parent's frames on a cluster.
func (c *Consumer) stageOf(ctx context.Context, parent wire.SourceID, name wire.ClusterName) (*state.View, *wire.Mapping, error) {
	for caughtUp := false; ; caughtUp = true {
		v := c.hub.cfg.View()
		if cluster, exists := v.Cluster(name); exists {
			if m, mapped := plan.Target(v, c.self.Group, parent, cluster.NodeTag); mapped {
				return v, m, c.checkWritable(m.Source)
			}
		}
		if caughtUp {
			return nil, nil, wire.Errorf(wire.CodeConflict, "the stage %s has given up the source %s: acknowledge the frame; framedb group list shows what the stage reads", c.self.Group, parent)
		}
		bounded, cancel := context.WithTimeout(ctx, c.hub.recordTimeout)
		err := c.hub.cfg.CatchUp(bounded)
		cancel()
		if err != nil {
			return nil, nil, wire.Errorf(wire.CodeUnavailable, "the source to forward to is not mapped yet: %v", err)
		}
	}
}

func (c *Consumer) checkWritable(source wire.SourceID) error {
	if c.writable != nil && !plan.Matches(c.writable, source) {
		return wire.Errorf(wire.CodeForbidden, "the token does not allow %q: add it to the token's sources", source)
	}
	return nil
}

// admitStage refuses a consumer that differs from its group in Forward. It records a stage, which
// maps the stage's sources, so a new stage cannot begin without a leader.
//
// Errors: ErrConflict, ErrUnavailable, ErrTooLarge.
func (h *Hub) admitStage(ctx context.Context, in *wire.Consume) error {
	g := recordOf(h.cfg.View(), in)
	if g != nil && g.Forward != in.Forward {
		h.leader.Wait(ctx)
		g = recordOf(h.cfg.View(), in)
	}
	if g != nil && (g.Forward != in.Forward || covers(g, in)) {
		return g.CheckForward(in.Forward)
	}
	if !in.Forward {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, h.clusterTimeout)
	defer cancel()
	err := h.record(ctx, in, false)
	if err == nil || errors.Is(err, wire.ErrConflict) || errors.Is(err, wire.ErrTooLarge) {
		return err
	}
	return wire.Errorf(wire.CodeUnavailable, "the stage %s cannot begin until the agents have a leader, which maps its sources: %v", in.Group, err)
}

// skippedNotes returns a note about the consumer's sources that its stage skips. g may be nil.
func skippedNotes(in *wire.Consume, g *state.Group) []string {
	if g == nil {
		return nil
	}
	skipped := slices.DeleteFunc(slices.Sorted(maps.Keys(g.Skipped)), func(s wire.SourceID) bool { return !plan.Matches(in.Sources, s) })
	switch len(skipped) {
	case 0:
		return nil
	case 1:
		return []string{fmt.Sprintf("the stage skips %s, because %s", skipped[0], g.Skipped[skipped[0]])}
	}
	return []string{fmt.Sprintf("the stage skips %d sources, for example %s, because %s", len(skipped), skipped[0], g.Skipped[skipped[0]])}
}
