package ingest

import (
	"context"
	"errors"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

// Redis counts a request towards its memory before it runs it. So it refuses a request above
// max_memory however empty it is, and a retry would block the source's later frames forever.

const (
	// requestShare is the share of max_memory, as a divisor, that fits one request.
	requestShare = 4
	// maxEmptyRefusals takes about ten seconds, in which Redis frees the buffers of earlier requests.
	maxEmptyRefusals = 10
)

// emptyReporter is a Destination that can tell whether waiting may make room.
type emptyReporter interface {
	// IsNearlyEmpty reports whether the master was seen to have this limit, and next to no data.
	IsNearlyEmpty(ctx context.Context, maxMemory int64) bool
}

// checkFits refuses a frame that the target can never store. A local source keeps its pixels outside Redis.
func (t *Target) checkFits(sizes []ingest.Size) error {
	bytes := int64(0)
	for _, size := range sizes {
		bytes += int64(len(size.Data))
	}
	if t.MaxMemory == 0 || t.Local || bytes < t.MaxMemory {
		return nil
	}

	return wire.InField("sizes", wire.Errorf(wire.CodeTooLarge,
		"the frame has %d bytes, and the cluster on node tag %s has a max_memory of %d: send a smaller frame, or raise max_memory",
		bytes, t.NodeTag, t.MaxMemory))
}

// fittingEntries returns how many of the entries may share a request, and at least one.
func (t *Target) fittingEntries(entries []*entry) int {
	bytes := int64(0)
	for i, e := range entries {
		bytes += e.bytes
		if t.MaxMemory > 0 && bytes > t.MaxMemory/requestShare {
			return max(i, 1)
		}
	}
	return len(entries)
}

// neverFits counts the result of a spooled frame's write, and reports whether an empty cluster keeps
// refusing it. The real limit is below max_memory: Redis 7.0 needs twice a value's length to receive it.
func (p *partition) neverFits(ctx context.Context, t *Target, e *entry, result error) bool {
	to, reports := t.Destination.(emptyReporter)
	isLarge := t.MaxMemory > 0 && !t.Local && e.bytes > t.MaxMemory/requestShare
	if !reports || !isLarge || result == nil {
		return false
	}

	if p.refused != e.seq {
		p.refused, p.emptyRefusals = e.seq, 0
	}
	if !errors.Is(result, wire.ErrOverloaded) || !to.IsNearlyEmpty(ctx, t.MaxMemory) {
		p.emptyRefusals = 0
		return false
	}
	p.emptyRefusals++
	return p.emptyRefusals >= maxEmptyRefusals
}
