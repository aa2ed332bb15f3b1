package jobs

import (
	"time"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// maxChases is how many passes may find that objects have changed again. An object that is replaced
// all the time then holds up no worker.
const maxChases = 5

// horizon tells the objects that were in a bucket when the latest worker started from those that have
// come since. A worker that does not follow its folder waits only for the former. All times are the
// objects' own, so no clocks are compared. A linked file has any time that its user likes, so it is
// always covered; see linkedFiles.owesLastLook.
type horizon struct {
	// began is the beginning of the pass that has found the horizon, by coordinator.clock. It is 0 until
	// a pass has counted all objects.
	began uint64
	// newest is when the newest of those objects was stored.
	newest time.Time
	// chases counts the passes since then that have found one of them changed.
	chases int
}

// extend moves a horizon that is just being found.
func (h *horizon) extend(input *bodies.Entry) {
	if h.hasChanged(input) {
		h.newest = input.Modified
	}
}

// covers reports whether a worker waits for an object.
func (h *horizon) covers(input *bodies.Entry) bool {
	return !h.hasChanged(input) || (!input.Created.After(h.newest) && h.chases < maxChases)
}

// hasChanged is also true for an object that has arrived.
func (h *horizon) hasChanged(input *bodies.Entry) bool {
	return !input.Linked && input.Modified.After(h.newest)
}
