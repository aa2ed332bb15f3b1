package jobs

import (
	"archive/zip"
	"bytes"
	"strings"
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

func TestLabelsAreNotSoughtInMoreBytesThanAResultHas(t *testing.T) {
	var npz bytes.Buffer
	archive := zip.NewWriter(&npz)
	index, _ := archive.Create(npzIndex)
	index.Write([]byte(`{"value": {"label": "car"}` + strings.Repeat(" ", 1<<20) + `}`))
	archive.Close()

	if got := valueOfNPZ(npz.Bytes()); got != nil {
		t.Errorf("got %s from an archive of %d bytes that unpacks to 1 MiB, want nothing", got, npz.Len())
	}
}

// If each of its quotes could begin a string, the time would grow with the square of the length.
func TestLabelsTakeACutOffStringAsOne(t *testing.T) {
	const text = `{"note": "\"NaN\"NaN`
	if got := string(withoutNaN([]byte(text))); got != text {
		t.Errorf("got %s, want %s", got, text)
	}
}
