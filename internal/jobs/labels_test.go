package jobs

import (
	"archive/zip"
	"bytes"
	"testing"
)

func TestLabelsAreFoundInEachForm(t *testing.T) {
	var npz bytes.Buffer
	archive := zip.NewWriter(&npz)
	index, _ := archive.Create(npzIndex)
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
