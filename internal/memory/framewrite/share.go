package framewrite

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// A Sharer offers a frame to the shared memory of this node, before the frame is stored. It may
// replace the frame's Pairs and set its WantMark. The Commit is nil if it has offered nothing. An
// error cancels the write.
type Sharer func(ctx context.Context, f *LaneFrame) (Commit, error)

// A Commit ends an offer. mark is that of Stored.
type Commit func(stored bool, mark int64)

// Share offers frames to s, which may be nil, calls store, and commits each offer once, even after
// a panic. Consumers get an offered frame only under the mark that its own write has produced, so a
// failed write, a duplicate or a failover cannot give them other bytes than Redis would.
//
// store gets the value for Lane.OnStored, so that consumers do not wait for the replicas.
func Share(ctx context.Context, s Sharer, frames []LaneFrame, store func(onStored func([]Stored)) ([]Stored, error)) (stored []Stored, err error) {
	if s == nil {
		return store(nil)
	}

	commits := make([]Commit, len(frames))
	commitAll := func(results []Stored) {
		for i, commit := range commits {
			commits[i] = nil
			switch {
			case commit == nil:
			case i >= len(results):
				commit(false, 0)
			default:
				commit(!results[i].Duplicate, results[i].Mark)
			}
		}
	}
	defer commitAll(nil)

	for i := range frames {
		if commits[i], err = s(ctx, &frames[i]); err != nil {
			return nil, err
		}
	}
	if stored, err = store(commitAll); err == nil {
		commitAll(stored)
	}
	return stored, err
}

// maxOffers bounds the frames of one write that a program offers, because each needs a connection
// to the agent. Consumers read the others from Redis.
const maxOffers = 4

// ToAgent returns the Sharer for one call of [Store] by a program on the agent's machine, or nil
// if agent is nil. A frame that the agent does not take is only stored in Redis.
func ToAgent(agent *sharedmem.Client, m *redismaster.Client, use sharedmem.Use) Sharer {
	if agent == nil {
		return nil
	}
	offers := 0
	return func(ctx context.Context, f *LaneFrame) (Commit, error) {
		if offers++; offers > maxOffers || len(f.Pairs) < 2 {
			return nil, nil
		}
		offered, err := offer(ctx, agent, m, use, f)
		if err != nil {
			m.Log().Debug("the frame is not put into shared memory", "err", err)
		}
		if offered == (sharedmem.Offered{}) {
			return nil, nil
		}
		f.WantMark = true
		return func(stored bool, mark int64) {
			stored = stored && (mark != 0 || use != sharedmem.ForConsumers)
			offered.Commit(sharedmem.Commit{Stored: stored, Formatted: RecordsFormat(f.Format), Mark: mark})
		}, nil
	}
}

// offer offers the data of a frame whose first pair is its count.
func offer(ctx context.Context, agent *sharedmem.Client, m *redismaster.Client, use sharedmem.Use, f *LaneFrame) (sharedmem.Offered, error) {
	frame, _ := wire.ParseFrame(f.Frame)
	var wanted []string
	if use == sharedmem.ForConsumers {
		wanted = agent.Wanted(ctx, m.Name(), frame.Source())
	}
	var keys []string
	var values [][]byte
	for _, pair := range f.Pairs[1:] {
		if _, size, _ := wire.ParseDataKey(pair.Key); use != sharedmem.ForConsumers || slices.Contains(wanted, size) {
			keys, values = append(keys, pair.Key), append(values, pair.Value)
		}
	}
	switch {
	case len(keys) == 0:
		return sharedmem.Offered{}, nil
	case use == sharedmem.ForConsumers:
		return agent.OfferToConsumers(ctx, m.Name(), keys, values)
	case use == sharedmem.ForKeeping:
		offered, kept, err := agent.Keep(ctx, m.Name(), f.Format, keys, values)
		if kept.Descriptor != "" {
			f.Pairs = []Pair{f.Pairs[0], {DescriptorKey(frame), []byte(kept.Descriptor)}}
		}
		return offered, err
	}
	master, _, err := m.Master(ctx)
	if err != nil {
		return sharedmem.Offered{}, err
	}
	return agent.Offer(ctx, m.Name(), master, keys, values)
}
