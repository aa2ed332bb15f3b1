package recording

import (
	"bytes"
	"encoding/json"

	"github.com/framedb/framedb/internal/lib/predictions"
)

// Labels returns the labels of a meta and of its boxes, or those of the meta in a result's line.
func Labels(meta json.RawMessage) []string {
	var labels []string
	for _, p := range predictions.Of(meta) {
		labels = append(labels, p.Label)
	}
	return labels
}

// hasLabel parses only a line that has the label's text in some letter case, or an escape that may hide it.
func hasLabel(line []byte, label string) bool {
	if !bytes.Contains(bytes.ToLower(line), []byte(predictions.Fold(label))) && !bytes.Contains(line, []byte(`\`)) {
		return false
	}

	return predictions.Has(predictions.Of(line), label)
}
