package state

import (
	"time"

	memdb "github.com/hashicorp/go-memdb"

	"github.com/framedb/framedb/client/wire"
)

// Limits on remembered request IDs and their results. A retry that arrives after its ID
// was evicted is applied again. The newest minKeptRequests IDs never expire by age, because one
// proposer with a fast clock makes all other IDs look old.
const (
	requestAge      = 10 * time.Minute
	minKeptRequests = 4096
	requestCount    = 131072
	requestBytes    = 64 << 20
)

// request is an applied request ID with its result.
type request struct {
	ID     wire.RequestID `json:"id"`
	At     time.Time      `json:"at"`
	Result Result         `json:"result"`
}

// requests is a transaction's overlay on tableRequests; see tx.
type requests struct {
	base  *View
	added map[wire.RequestID]*request // nil marks an evicted ID
	queue []*request                  // added and not evicted, oldest first
	old   memdb.ResultIterator        // the rows of base after next, oldest first; created lazily
	next  *request                    // the oldest row of base that is not evicted, or nil
}

func (r *requests) get(id wire.RequestID) (*request, bool) {
	if row, known := r.added[id]; known {
		return row, row != nil
	}
	return findOne[request](r.base, tableRequests, byID, string(id))
}

// oldest returns the oldest request. There must be at least one.
func (r *requests) oldest() *request {
	if r.old == nil {
		var err error
		r.old, err = r.base.txn.Get(tableRequests, byIndex)
		must(err)
		r.advance()
	}
	if r.next != nil {
		return r.next
	}
	return r.queue[0]
}

func (r *requests) advance() { r.next, _ = r.old.Next().(*request) }

func (r *requests) add(row *request) {
	r.added[row.ID] = row
	r.queue = append(r.queue, row)
}

func (r *requests) forgetOldest() {
	r.added[r.oldest().ID] = nil
	if r.next != nil {
		r.advance()
	} else {
		r.queue = r.queue[1:]
	}
}

func (t *tx) remembered(id wire.RequestID) (Result, bool) {
	if id == "" {
		return Result{}, false
	}
	r, ok := t.requests.get(id)
	if !ok {
		return Result{}, false
	}
	return r.Result, true
}

// HasRequest reports whether the store remembers the result of a request, so that a repetition would get it.
func (v *View) HasRequest(id wire.RequestID) bool {
	_, found := findOne[request](v, tableRequests, byID, string(id))
	return found
}

// remember stores the result under its request ID and forgets old ones.
func (t *tx) remember(env Envelope, res Result) {
	if env.RequestID == "" {
		return
	}
	row := &request{ID: env.RequestID, At: env.At, Result: res}
	t.requests.add(row)
	t.insert(tableRequests, row)
	t.count(countRequests, 1)
	t.count(countRequestBytes, len(res.Value))
	for {
		oldest := t.requests.oldest()
		n := t.peekCounter(countRequests)
		withinLimits := n <= requestCount && t.peekCounter(countRequestBytes) <= requestBytes
		isRecent := n <= minKeptRequests || env.At.Sub(oldest.At) <= requestAge
		if withinLimits && isRecent || oldest.ID == env.RequestID {
			return
		}
		t.requests.forgetOldest()
		t.remove(tableRequests, oldest)
		t.count(countRequests, -1)
		t.count(countRequestBytes, -len(oldest.Result.Value))
	}
}
