package yamlfile

import (
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/internal/lib/units"
)

// StorageBytes reads a valid storage_size, such as 10Gi or 2G. One that overflows counts as unlimited.
func StorageBytes(size string) int64 {
	if n, err := units.ParseSize(size); err == nil {
		return n
	}
	return 1 << 62
}

// isByteSize reports whether the integer field at the end of a path is a size.
func isByteSize(path string) bool {
	return strings.HasSuffix(path, "max_memory") || strings.HasSuffix(path, "bytes")
}

// checkUnit refuses a small number without a unit in the fields size and storage_size. Other sizes have
// bytes in their names, or a lower limit.
func checkUnit(n *yaml.Node, path string) error {
	if refusal := units.MissingUnit(n.Value); refusal != "" && strings.HasSuffix(path, "size") {
		return errorAt(n, path, "%s", refusal)
	}
	return nil
}

// WithUnit spells a stored size so that Decode accepts it.
func WithUnit(size string) string {
	if units.MissingUnit(size) != "" {
		return size + "B"
	}
	return size
}
