package jobs

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/internal/lib/predictions"
)

func hasLabel(result []byte, label string) bool {
	return Search{Label: label}.selects(predictionsOf(result))
}

func TestLabelCountsAgreeWithTheSearch(t *testing.T) {
	prediction := rapid.Custom(func(t *rapid.T) predictions.Prediction {
		return predictions.Prediction{
			Label:    rapid.SampledFrom([]string{"car", "Car", "dog"}).Draw(t, "label"),
			Score:    rapid.Float64Range(-1, 2).Draw(t, "score"),
			HasScore: rapid.Bool().Draw(t, "has a score"),
		}
	})

	rapid.Check(t, func(t *rapid.T) {
		search := Search{Label: "CAR", MinScore: rapid.IntRange(0, 100).Draw(t, "least")}
		counts, want := labelCounts{}, 0
		for _, result := range rapid.SliceOf(rapid.SliceOf(prediction)).Draw(t, "results") {
			counts.add(result)
			if search.selects(result) {
				want++
			}
		}

		var got int
		if car := counts["car"]; car != nil {
			got = car.Unscored
			for hundredths := search.MinScore; hundredths <= 100; hundredths++ {
				got += car.Scores[hundredths]
			}
		}
		if got != want {
			t.Fatalf("got %d results in the counts, want %d", got, want)
		}
	})
}

func TestScoresReachTheirOwnHundredths(t *testing.T) {
	for want := range 101 {
		exact := float64(want) / 100
		for _, score := range []float64{exact, float64(float32(exact)), exact + 0.0099} {
			if got := hundredthsOf(predictions.Prediction{Score: score, HasScore: true}); got != want {
				t.Errorf("%v: got %d, want %d", score, got, want)
			}
		}
	}
}
