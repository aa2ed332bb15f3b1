package jobs

import (
	"maps"
	"math"
	"slices"

	"github.com/framedb/framedb/internal/lib/predictions"
)

// LabelCount counts the results that have a label. Each counts once, with its best score for that label,
// so a caller can tell how many a search with Search.MinScore finds.
type LabelCount struct {
	// Label has the letter case of its first result.
	Label string `json:"label"`
	// Unscored counts the results that have the label without a score. Any MinScore selects them.
	Unscored int `json:"unscored,omitempty"`
	// Scores counts the others by the whole hundredths that they reach, from 0 to 100.
	Scores map[int]int `json:"scores,omitempty"`
}

// unscored ranks above all scores.
const unscored = 101

// hundredthsOf returns the whole hundredths that a prediction reaches, or unscored. It compares in single
// precision, in which a model's 0.9 is slightly less than that.
func hundredthsOf(p predictions.Prediction) int {
	if !p.HasScore {
		return unscored
	}

	score := min(max(p.Score, 0), 1)
	nearest := math.Round(score * 100)
	if float32(score) < float32(nearest/100) {
		nearest--
	}
	return int(nearest)
}

// selects reports whether one of a result's predictions has the label and the score of the search.
func (s Search) selects(all []predictions.Prediction) bool {
	label := predictions.Fold(s.Label)

	return slices.ContainsFunc(all, func(p predictions.Prediction) bool {
		return predictions.Fold(p.Label) == label && hundredthsOf(p) >= s.MinScore
	})
}

// labelCounts has a count for each folded label.
type labelCounts map[string]*LabelCount

// add counts one result.
func (c labelCounts) add(all []predictions.Prediction) {
	best := map[*LabelCount]int{}
	for _, p := range all {
		label := predictions.Fold(p.Label)
		if c[label] == nil {
			c[label] = &LabelCount{Label: p.Label, Scores: map[int]int{}}
		}
		best[c[label]] = max(best[c[label]], hundredthsOf(p))
	}

	for count, hundredths := range best {
		if hundredths == unscored {
			count.Unscored++
		} else {
			count.Scores[hundredths]++
		}
	}
}

func (c labelCounts) sorted() (all []LabelCount) {
	for _, label := range slices.Sorted(maps.Keys(c)) {
		all = append(all, *c[label])
	}
	return all
}
