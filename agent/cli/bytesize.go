package cli

import (
	"strconv"
	"strings"

	"github.com/framedb/framedb/internal/text/units"
)

// byteSize is a flag in bytes: 1048576, 64MiB, 2GB, 1.5Gi.
type byteSize int64

// String is empty for 0, so that the help shows no default.
func (b *byteSize) String() string {
	if *b == 0 {
		return ""
	}
	return formatBytes(int64(*b))
}

func (b *byteSize) Type() string { return "bytes" }

func (b *byteSize) Set(s string) error {
	n, err := units.ParseSize(s)
	if err == nil {
		*b = byteSize(n)
	}
	return err
}

func formatBytes(n int64) string {
	switch {
	case n >= 1<<30:
		return trimZero(float64(n)/(1<<30)) + " GiB"
	case n >= 1<<20:
		return trimZero(float64(n)/(1<<20)) + " MiB"
	case n >= 1<<10:
		return trimZero(float64(n)/(1<<10)) + " KiB"
	}
	return strconv.FormatInt(n, 10) + " B"
}

func trimZero(f float64) string { return strings.TrimSuffix(strconv.FormatFloat(f, 'f', 1, 64), ".0") }
