// Package tikv reaches the TiKV and PD servers behind a TiDB through SQL. It measures their
// space and changes PD's settings.
package tikv

import (
	"cmp"
	"errors"
	"slices"
)

// Space describes the volumes of all TiKV servers, in bytes of one copy of the data.
type Space struct {
	// Usable is the capacity without TiKV's reserve and without the margin that puts leave.
	Usable int64
	// Used includes TiKV's logs and deleted versions, so it falls long after a delete.
	Used int64
}

// Room returns what puts may still add.
func (s Space) Room() int64 { return max(s.Usable-s.Used, 0) }

// ForObjects returns how many bytes of objects fit while they are being replaced all the
// time. The rest holds the logs, and deleted versions until TiKV has collected them.
// TiKV rewrites a file of large values only when half of it is deleted.
func (s Space) ForObjects() int64 { return s.Usable / 4 * 3 }

// Puts leave a margin of a tenth of each volume, up to maxMargin, above TiKV's reserve. Inside
// its reserve TiKV refuses deletes too. The margin also takes the puts since its last report.
const maxMargin = 5 << 30

// store is the volume of one TiKV server. Its capacity is zero until it has reported to PD.
type store struct{ capacity, available int64 }

// settings are those of TiKV and PD that decide what fits.
type settings struct {
	reserve int64 // TiKV's storage.reserve-space
	copies  int   // PD's replication.max-replicas
}

// spaceOf assumes that PD spreads the data evenly. A region stops when a majority of its
// copies cannot write, so with three copies the second fullest store decides.
func spaceOf(stores []store, set settings) (Space, error) {
	var each []Space
	for _, s := range stores {
		if s.capacity > 0 {
			each = append(each, s.space(set.reserve))
		}
	}
	if len(each) == 0 {
		return Space{}, errors.New("no TiKV server has reported its capacity")
	}
	slices.SortFunc(each, func(a, b Space) int { return cmp.Compare(a.Room(), b.Room()) })
	copies := min(set.copies, len(stores))
	decides := each[min((copies-1)/2, len(each)-1)]
	scale := func(bytes int64) int64 { return bytes * int64(len(stores)) / int64(copies) }
	return Space{Usable: scale(decides.Usable), Used: scale(decides.Used)}, nil
}

func (s store) space(reserve int64) Space {
	if reserve > 0 {
		reserve = max(reserve, s.capacity/20) // as TiKV does
	}
	return Space{Usable: max(s.capacity-reserve-min(s.capacity/10, maxMargin), 0), Used: s.capacity - s.available}
}
