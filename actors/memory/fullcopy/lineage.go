package fullcopy

// generations is how many earlier histories a member's note names.
const generations = 16

// Position is a place in a replication history.
type Position struct {
	// ID is the replication ID. Each promotion begins a new one.
	ID string `json:"id"`
	// Offset is that of the last byte.
	Offset int64 `json:"offset"`
}

// Lineage says for the ID of a history where it has left the previous one.
type Lineage map[string]Position

// LineageOf returns all that the members know. Redis itself remembers only the latest fork.
func LineageOf(members []*Member) Lineage {
	all := Lineage{}
	add := func(id string, fork Position) {
		// A replica reports where it has joined a history, which may be before the fork.
		if known, exists := all[id]; fork.ID != "" && (!exists || fork.Offset > known.Offset) {
			all[id] = fork
		}
	}

	for _, m := range members {
		add(m.End.ID, m.Fork)
		for id, fork := range m.Note.Lineage {
			add(id, fork)
		}
	}
	return all
}

// path returns how far a log that ends at end reaches in each history, the latest first.
func (l Lineage) path(end Position) []Position {
	path := []Position{end}
	for len(path) <= generations {
		fork, known := l[end.ID]
		if !known {
			break
		}
		end = Position{ID: fork.ID, Offset: min(fork.Offset, end.Offset)}
		path = append(path, end)
	}
	return path
}

// branch returns the ID of the first history in which the log other has writes that the log own lacks.
// It returns "" if there is none. Logs with the same branch share such writes.
func (l Lineage) branch(own, other Position) string {
	reach := map[string]int64{}
	for _, p := range l.path(own) {
		reach[p.ID] = p.Offset
	}

	branch := ""
	for _, p := range l.path(other) {
		offset, isShared := reach[p.ID]
		switch {
		case !isShared:
			branch = p.ID
		case p.Offset > offset:
			return p.ID
		default:
			return branch
		}
	}
	return branch
}
