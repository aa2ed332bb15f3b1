package refcount

import (
	"encoding/json"

	"github.com/framedb/framedb/internal/memory/metadata"
)

// Sizes returns the sizes listed in a mapping's metadata. It skips invalid entries, which
// writers report themselves.
func Sizes(text json.RawMessage) []string { return metadata.Parse(text).Sizes }
