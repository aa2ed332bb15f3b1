package findings

import (
	"cmp"
	"slices"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// Board holds the latest findings of parts that start and stop while the agent runs. It is safe
// for concurrent use, and its zero value is ready.
type Board struct {
	mu     sync.Mutex
	byPart map[any][]wire.Finding // guarded by mu
}

// Post replaces the findings of a part, which must be comparable. A part that stops posts nil.
func (b *Board) Post(part any, list []wire.Finding) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(list) == 0 {
		delete(b.byPart, part)
		return
	}

	if b.byPart == nil {
		b.byPart = map[any][]wire.Finding{}
	}
	b.byPart[part] = list
}

// Findings returns the findings of all parts, sorted by source.
func (b *Board) Findings() (all []wire.Finding) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, list := range b.byPart {
		all = append(all, list...)
	}

	slices.SortFunc(all, func(x, y wire.Finding) int {
		return cmp.Or(cmp.Compare(x.Source, y.Source), cmp.Compare(x.What, y.What))
	})
	return all
}
