package recording

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// A timeline has markSlots places, and marks for up to maxLabels labels.
const (
	markSlots = 1000
	maxLabels = 200
)

// Marks says when there were results, for a timeline. Each list has the time of the first result in each
// thousandth of the period, in milliseconds since 1970.
type Marks struct {
	Results int                `json:"results"`
	All     []int64            `json:"all"`
	Labels  map[string][]int64 `json:"labels"`
	Gaps    []wire.Period      `json:"gaps"`
	// Pending is the part of the period whose results are not stored yet.
	Pending wire.Period `json:"pending,omitzero"`
	// Unreachable lists the persistent instances that did not answer. They may fill the gaps.
	Unreachable []wire.FrameDBID `json:"unreachable,omitempty"`
}

// Marks reads all results. Their period must have a start and an end. Its errors are those of Each.
func (r *Results) Marks(ctx context.Context) (Marks, error) {
	type place struct {
		label string
		slot  time.Duration
	}
	taken := map[place]bool{}
	width := r.period.To.Sub(r.period.From)/markSlots + 1

	mark := func(list []int64, label string, at time.Time) []int64 {
		p := place{label, at.Sub(r.period.From) / width}
		if taken[p] {
			return list
		}

		taken[p] = true
		return append(list, at.UnixMilli())
	}

	m := Marks{All: []int64{}, Labels: map[string][]int64{}, Gaps: r.Gaps, Pending: r.Pending, Unreachable: r.Unreachable}
	err := r.Each(ctx, "", func(at time.Time, line []byte) error {
		m.Results++
		m.All = mark(m.All, "", at)

		for _, label := range Labels(line) {
			if list, known := m.Labels[label]; known || len(m.Labels) < maxLabels {
				m.Labels[label] = mark(list, label, at)
			}
		}
		return nil
	})
	return m, err
}
