package jobs

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/lib/predictions"
)

func TestLabelsAreFoundInEachForm(t *testing.T) {
	var npz bytes.Buffer
	archive := zip.NewWriter(&npz)
	index, _ := archive.Create("framedb.json")
	index.Write([]byte(`{"value": {"label": "car", "loss": NaN, "vector": null}}`))
	archive.Close()

	for result, want := range map[string]bool{
		`{"label": "car"}`: true,
		`{"boxes": [[1, 2, 3, 4], {"label": "c\u0061r"}]}`:                      true,
		`{"label": "car", "loss": -Infinity, "note": "NaN \" "}`:                true,
		"{\"label\": \"bus\"}\n{\"label\": \"car\"}\n":                          true,
		"7\n{\"position\": 1, \"meta\": {\"boxes\": [{\"label\": \"car\"}]}}\n": true,
		npz.String():         true,
		`{"label": "cart"}`:  false,
		`{"comment": "car"}`: false,
		"car":                false,
		"PK\x03\x04car":      false,
	} {
		if got := hasLabel([]byte(result), "car"); got != want {
			t.Errorf("%.80q: got %v, want %v", result, got, want)
		}
	}
}

func TestLabelsFollowTheSharedCases(t *testing.T) {
	var cases []struct {
		Name          string
		Value         json.RawMessage
		NPZ           []byte
		Finds, Misses []string
		Want          []struct {
			Label string
			Score *float64
		}
	}
	text, err := os.ReadFile("../../client/testdata/predictions.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range cases {
		var want []predictions.Prediction
		for _, p := range c.Want {
			if p.Label != "" && p.Score != nil {
				want = append(want, predictions.Prediction{Label: p.Label, Score: *p.Score, HasScore: true})
			} else if p.Label != "" {
				want = append(want, predictions.Prediction{Label: p.Label})
			}
		}

		for _, result := range [][]byte{c.Value, c.NPZ} {
			if got := predictionsOf(result); result != nil && !slices.Equal(got, want) {
				t.Errorf("%s, %.2q: got %v, want %v", c.Name, result, got, want)
			}
		}
		for _, label := range slices.Concat(c.Finds, c.Misses) {
			if got, want := hasLabel(c.Value, label), slices.Contains(c.Finds, label); got != want {
				t.Errorf("%s: got %v for %q, want %v", c.Name, got, label, want)
			}
		}
	}
}
