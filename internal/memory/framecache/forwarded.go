package framecache

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
)

// claimForwarded pins the local frames that a consumer asks for under the name of a stage's source.
// Their marks tell which pixels those names have, or else their descriptors in Redis. It returns the
// query's marks without those that it has checked.
func (s *Store) claimForwarded(ctx context.Context, q query, claimed []*frame) []Mark {
	if q.marks == nil || s.cfg.Local == nil {
		return q.marks
	}
	marks := slices.Clone(q.marks)
	pin := func(i int, id string) {
		s.mu.Lock()
		defer s.unlock()

		if claimed[i] = s.locals.byID[id].pinLocked(q.keys[i]); claimed[i] != nil {
			marks[i].At = 0
		}
	}

	var at []int
	var keys []string
	var marked []frames.Marked
	for i, key := range q.keys {
		source, _, _ := strings.Cut(key, "?")
		if claimed[i] == nil && marks[i].LocalID != "" {
			pin(i, marks[i].LocalID)
		} else if claimed[i] == nil && strings.Contains(source, ".") && s.cfg.Local.Keeps(q.cluster, wire.SourceID(source)) {
			name, _, _ := wire.ParseDataKey(key)
			at, keys = append(at, i), append(keys, frames.DescriptorKey(name))
			marked = append(marked, frames.Marked{Frame: name, Mark: frames.Mark(strconv.FormatInt(q.marks[i].At, 10))})
		}
	}
	if len(at) == 0 {
		return marks
	}

	for j, id := range s.descriptorIDs(ctx, q.cluster, keys, marked) {
		pin(at[j], id)
	}
	return marks
}

// descriptorIDs returns the ID in each descriptor whose frame still has its mark, or else "". If Redis
// fails, it returns none, and the consumer's own read reports that.
func (s *Store) descriptorIDs(ctx context.Context, cluster wire.ClusterName, keys []string, marked []frames.Marked) []string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	to, err := s.cfg.Local.Cluster(cluster)
	if err != nil {
		return nil
	}
	batch, current, err := to.GetMarked(ctx, keys, marked)
	if err != nil {
		return nil
	}
	defer batch.Release()
	ids := make([]string, len(keys))
	for i, f := range batch.Frames {
		if current[i] {
			ids[i] = frames.ParseDescriptor(f.Data).ID
		}
	}
	return ids
}
