package framedata

import (
	"fmt"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// maxSizeNotes bounds the sources about which a consumer is told. They usually share one cause.
const maxSizeNotes = 5

// sizeNotes tells a program about the sources whose frames lack its size, once for each.
// It is safe for concurrent use.
type sizeNotes struct {
	mu     sync.Mutex
	noted  map[wire.SourceID]bool // guarded by mu
	unsent []string               // guarded by mu
}

// lacks notes that a frame is skipped.
func (n *sizeNotes) lacks(d groupstore.Delivery, size string) {
	n.mu.Lock()
	defer n.mu.Unlock()

	source := d.Frame.Source()
	if size == "" || n.noted[source] || len(n.noted) == maxSizeNotes {
		return
	}
	if n.noted == nil {
		n.noted = map[wire.SourceID]bool{}
	}

	n.noted[source] = true
	n.unsent = append(n.unsent, fmt.Sprintf("frames of %s are skipped, because they lack the size %.40q: they have %.200q", source, size, strings.Join(d.Sizes, ", ")))
}

// take returns the notes that the program has not had yet.
func (n *sizeNotes) take() []string {
	n.mu.Lock()
	defer n.mu.Unlock()

	notes := n.unsent
	n.unsent = nil
	return notes
}
