package jobs

import (
	"archive/zip"
	"bytes"
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/internal/storage/bodies"
	"github.com/framedb/framedb/internal/video/recording"
)

// npzIndex is the entry of an .npz in which Python's client stores all but the arrays.
const npzIndex = "framedb.json"

// mayHaveLabels spares a search the large results that are known to have none.
func mayHaveLabels(result *bodies.Entry) bool {
	binary := []string{"image/", "video/", "audio/", "application/x-npy", "application/vnd.apache.parquet"}
	return !slices.ContainsFunc(binary, func(kind string) bool { return strings.HasPrefix(result.ContentType, kind) })
}

// hasLabel reports whether a result has a label where the meta of a stage has it. The result may be
// JSON, an .npz with such a value, or JSON lines, each of which is or has a meta.
func hasLabel(result []byte, label string) bool {
	if bytes.HasPrefix(result, []byte("PK\x03\x04")) {
		result = valueOfNPZ(result)
	}

	values := json.NewDecoder(bytes.NewReader(withoutNaN(result)))
	for {
		var value json.RawMessage
		if values.Decode(&value) != nil {
			return false
		}

		var line struct{ Meta json.RawMessage }
		json.Unmarshal(value, &line) // a value of another shape has no meta
		if slices.Contains(recording.Labels(value), label) || slices.Contains(recording.Labels(line.Meta), label) {
			return true
		}
	}
}

// valueOfNPZ returns nil for any other archive.
func valueOfNPZ(data []byte) []byte {
	archive, err := zip.NewReader(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		return nil
	}
	file, err := archive.Open(npzIndex)
	if err != nil {
		return nil
	}
	defer file.Close()

	// The client does not compress. A step counts the stored bytes, and a few can unpack to very many.
	text, _ := io.ReadAll(io.LimitReader(file, int64(len(data)))) // a part is not valid JSON
	var index struct{ Value json.RawMessage }
	json.Unmarshal(withoutNaN(text), &index)
	return index.Value
}

// stringOrNaN also matches a string without an end, so that no byte is read twice.
var stringOrNaN = regexp.MustCompile(`"(?:[^"\\]|\\.)*"?|NaN|-?Infinity`)

// withoutNaN replaces the numbers that Python writes and JSON lacks with null.
func withoutNaN(text []byte) []byte {
	if !bytes.Contains(text, []byte("NaN")) && !bytes.Contains(text, []byte("Infinity")) {
		return text
	}

	return stringOrNaN.ReplaceAllFunc(text, func(token []byte) []byte {
		if token[0] == '"' {
			return token
		}
		return []byte("null")
	})
}
