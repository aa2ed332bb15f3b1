package yamlfile

import (
	"strings"

	"github.com/framedb/framedb/internal/text/units"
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
