package framecache

import (
	"context"
	"slices"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sharedmem"
)

// Offered is a frame that the agent itself is about to store in Redis.
type Offered struct {
	// Pairs is what to store: the pairs that were offered, or for a local source, the count and
	// a descriptor.
	Pairs []frames.Pair
	// Full reports that a local source's pixels are in Pairs because other frames take up the
	// shared memory.
	Full bool

	store    *Store
	reserved []reservation
	local    *localFrame
}

// Offer does for a write of the agent what clients do for theirs. It copies the sizes that
// this node's consumers read into shared memory, or all sizes of a local source. pairs are the
// count and the data of one frame. Store Offered.Pairs and then call Commit, whatever the
// result. s may be nil.
func (s *Server) Offer(cluster wire.ClusterName, pairs []frames.Pair, format string) *Offered {
	o := &Offered{Pairs: pairs}
	if s == nil {
		return o
	}
	o.store = s.store
	var frame wire.FrameKey
	var data, others []frames.Pair
	for _, pair := range pairs {
		if f, _, isData := wire.ParseDataKey(pair.Key); isData {
			frame, data = f, append(data, pair)
		} else {
			others = append(others, pair)
		}
	}
	var reserved []reservation
	if o.local, reserved, o.Full = s.store.reserveLocal(offerOf(sharedmem.ForKeeping, cluster, format, data)); o.local != nil {
		o.Pairs = append(others, frames.Pair{Key: frames.DescriptorKey(frame), Value: []byte(o.local.descriptor)})
	} else if data = s.store.wanted(cluster, frame.Source(), data); len(data) > 0 {
		reserved = s.store.reserve(offerOf(sharedmem.ForConsumers, cluster, "", data))
		o.reserved = reserved
	}
	for _, r := range reserved {
		if value := data[r.value].Value; !s.store.adopt(r.frame, value) {
			copy(r.dst, value)
		}
	}
	return o
}

// wanted removes from data the sizes that no consumer of this node reads.
func (s *Store) wanted(cluster wire.ClusterName, source wire.SourceID, data []frames.Pair) []frames.Pair {
	sizes := s.demand.sizes(sharedmem.Question{Cluster: cluster, Source: source}, time.Now())
	return slices.DeleteFunc(data, func(pair frames.Pair) bool {
		_, size, _ := wire.ParseDataKey(pair.Key)
		return !slices.Contains(sizes, size)
	})
}

func offerOf(use sharedmem.Use, cluster wire.ClusterName, format string, data []frames.Pair) *sharedmem.Offer {
	offer := &sharedmem.Offer{Use: use, Cluster: cluster, Format: format}
	for _, pair := range data {
		offer.Values = append(offer.Values, sharedmem.Value{Key: pair.Key, Length: uint32(len(pair.Value))})
	}
	return offer
}

// Commit ends the offer. mark is the frame's mark as read in the transaction that stored it,
// or 0 if it has none or was not stored. Further calls do nothing.
func (o *Offered) Commit(mark int64) {
	result := sharedmem.Commit{Stored: mark != 0, Mark: mark}
	switch {
	case o.local != nil:
		o.store.commitLocal(o.local, result)
	case len(o.reserved) == 0:
	case result.Stored:
		o.store.publish(o.reserved, result)
	default:
		o.store.withdraw(context.Background(), o.reserved)
	}
	o.local, o.reserved = nil, nil
}

// Pending reports whether Commit needs the frame's mark.
func (o *Offered) Pending() bool { return o.local != nil || len(o.reserved) > 0 }
