package framedata

import (
	"context"
	"strconv"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framecache"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// lend appends to all.Frames the frames that the consumer can read from shared memory. It
// returns the remaining deliveries with their keys.
func (r *Reader) lend(ctx context.Context, all *Batch, from wire.ClusterName, got []groupstore.Delivery, keys []string) ([]groupstore.Delivery, []string) {
	if !r.usesMemory() || len(got) == 0 {
		return got, keys
	}
	marks := make([]framecache.Mark, len(got))
	for i, d := range got {
		at, _ := strconv.ParseInt(string(d.Mark), 10, 64)
		marks[i] = framecache.Mark{Count: d.Frame.Count(), At: at, LocalID: groupstore.LocalID(&d)}
	}
	var others []groupstore.Delivery
	var remoteKeys []string
	for i, loan := range r.Memory.Lend(ctx, r.Spec.Memory, from, keys, marks) {
		if loan != nil && r.isLent(groupstore.ID(&got[i])) { // delivered again while the consumer still has it
			loan.End()
			loan = nil
		}
		if loan == nil {
			others, remoteKeys = append(others, got[i]), append(remoteKeys, keys[i])
			continue
		}
		at := loan.Location()
		f := describe(&got[i], keys[i], loan.Start(int(at.Length)))
		f.Memory = &wire.SharedMemory{Segment: uint64(at.Segment), Offset: at.Offset}
		all.Frames = append(all.Frames, Frame{ConsumedFrame: f, Loan: loan})
	}
	return others, remoteKeys
}

func (r *Reader) usesMemory() bool { return r.Spec.Memory != 0 && r.Memory != nil }

// loans is what the program sees in shared memory.
type loans struct {
	mu   sync.Mutex
	byID map[string]*framecache.Loan // guarded by mu
}

func (r *Reader) isLent(id string) bool {
	r.loans.mu.Lock()
	defer r.loans.mu.Unlock()

	return r.loans.byID[id] != nil
}

// KeepLoan keeps the shared memory of a frame that goes to the program, until EndLoan.
func (r *Reader) KeepLoan(f *Frame) {
	if f.Loan == nil {
		return
	}

	r.loans.mu.Lock()
	defer r.loans.mu.Unlock()
	if r.loans.byID == nil {
		r.loans.byID = map[string]*framecache.Loan{}
	}
	r.loans.byID[f.ID] = f.Loan
}

// EndLoan releases the shared memory of a frame that the consumer is done with. Remaining
// loans end only when the consumer's shared memory connection closes, because a consumer
// that lost just its connection to the Hub may still be reading its frames.
func (r *Reader) EndLoan(id string) {
	if !r.usesMemory() {
		return
	}

	r.loans.mu.Lock()
	defer r.loans.mu.Unlock()
	if loan := r.loans.byID[id]; loan != nil {
		loan.End()
		delete(r.loans.byID, id)
	}
}

// PinnedBytes returns the value for wire.GroupConsumer.PinnedBytes.
func (r *Reader) PinnedBytes() int64 {
	if !r.usesMemory() {
		return 0
	}
	if pinned, quota := r.Memory.Pinned(r.Spec.Memory); pinned >= quota/2 {
		return pinned
	}
	return 0
}
