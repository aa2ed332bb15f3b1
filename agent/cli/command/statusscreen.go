package command

import (
	"context"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// StatusSection fetches a further part of the status screen, and returns what prints it. It returns no error,
// because `status` is needed most when something is broken, and its findings name that.
type StatusSection func(context.Context, *Session, *wire.Status) (show func())

// StatusRows is how many rows of a kind fit on the status screen.
const StatusRows = 20

// WorstFirst truncates the list to StatusRows and keeps the most urgent rows.
func WorstFirst[T any](all []T, urgency func(*T) int) []T {
	if len(all) <= StatusRows {
		return all
	}
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b T) int { return urgency(&b) - urgency(&a) })
	return sorted[:StatusRows]
}

// NoteMore says how many of n rows WorstFirst has left out, and which command shows them.
func (s *Session) NoteMore(n int, command string) {
	if more := n - StatusRows; more > 0 {
		fmt.Fprintf(s.Out, "and %d more; see %s\n", more, s.Advice(command))
	}
}
