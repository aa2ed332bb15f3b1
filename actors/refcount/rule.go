package refcount

import (
	"encoding/json"

	"github.com/framedb/framedb/client/frames"
)

// Sizes returns the sizes listed in a mapping's metadata. It skips invalid entries, which
// writers report themselves.
func Sizes(metadata json.RawMessage) []string {
	var plain struct {
		Sizes []string `json:"sizes"`
	}
	if json.Unmarshal(metadata, &plain) == nil && frames.CheckSizes(plain.Sizes...) == nil {
		return plain.Sizes
	}
	var m struct {
		Sizes []json.RawMessage `json:"sizes"`
	}
	if json.Unmarshal(metadata, &m) != nil {
		return nil
	}
	var sizes []string
	for _, raw := range m.Sizes {
		var size string
		if json.Unmarshal(raw, &size) == nil && frames.CheckSizes(append(sizes, size)...) == nil {
			sizes = append(sizes, size)
		}
	}
	return sizes
}
