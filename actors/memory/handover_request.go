package memory

import "github.com/framedb/framedb/client/wire"

// handoverRequest is a Handover and the channel for its result.
type handoverRequest struct {
	Handover            // accessed only by the running round
	answer   chan error // gets one value
}

// HandOver requests that the given member become master. If to is empty, any synced
// replica may be chosen. The channel receives one value, after the round that observed the
// new master or refused the request. withdraw cancels the request, but not a failover that
// has begun.
//
// Errors: ErrConflict (the cluster has only one member, the member is not in sync, or
// another request is under way), ErrInvalidArgument (no such member), ErrUnavailable (the
// Sentinels do not agree on a master), the error passed to Close.
func (r *Record) HandOver(to wire.FrameDBID) (answer <-chan error, withdraw func()) {
	return r.request(Handover{To: to})
}

// ForceMaster is like HandOver, but also ends a wait for missing members, whose newer data is then
// lost.
func (r *Record) ForceMaster(to wire.FrameDBID) (answer <-chan error, withdraw func()) {
	return r.request(Handover{To: to, force: true})
}

func (r *Record) request(h Handover) (answer <-chan error, withdraw func()) {
	request := &handoverRequest{h, make(chan error, 1)}
	r.mu.Lock()
	busy := r.handoverRequest != nil
	if !busy {
		r.handoverRequest = request
	}
	r.mu.Unlock()
	if busy {
		request.answer <- wire.Errorf(wire.CodeConflict, "the cluster's master is being changed by another request: try again when that has ended")
		return request.answer, func() {}
	}
	r.Poke()
	return request.answer, func() { r.endHandover(request, nil) }
}

// pendingHandover returns the pending request, or nil.
func (r *Record) pendingHandover() *handoverRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.handoverRequest
}

// setDecision records a round's decision and answers the request if it is over.
func (r *Record) setDecision(request *handoverRequest, d Decision) {
	if request == nil {
		return
	}
	request.From, request.forced, request.missedRounds = d.From, d.forced, d.missedRounds
	if d.Over {
		r.endHandover(request, d.Err)
	}
}

func (r *Record) endHandover(request *handoverRequest, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if request != nil && r.handoverRequest == request {
		r.handoverRequest = nil
		request.answer <- err
	}
}
