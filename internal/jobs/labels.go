package jobs

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/framedb/framedb/internal/jobs/forms"
	"github.com/framedb/framedb/internal/lib/predictions"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// mayHaveLabels spares a search the large results that are known to have none.
func mayHaveLabels(result *bodies.Entry) bool {
	binary := []string{"image/", "video/", "audio/", forms.NPY, forms.Parquet}
	return !slices.ContainsFunc(binary, func(kind string) bool { return strings.HasPrefix(result.ContentType, kind) })
}

// predictionsOf returns the labels of a result with their scores. The result may be JSON, JSON lines or an .npz.
func predictionsOf(result []byte) []predictions.Prediction {
	if bytes.HasPrefix(result, []byte("PK\x03\x04")) {
		result, _ = forms.FromNPZ(result, predictions.IsField) // any other archive has no labels
	}

	var all []predictions.Prediction
	values := json.NewDecoder(bytes.NewReader(forms.WithoutNaN(result)))
	for {
		var value json.RawMessage
		if values.Decode(&value) != nil {
			return all
		}
		all = append(all, predictions.Of(value)...)
	}
}
