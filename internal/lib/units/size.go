// Package units reads sizes, durations and times as people type them. Flags, files and routes all use
// it, so a spelling that works in one place works in the others.
package units

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// byteUnits lacks mb and gb, which mean MiB and GiB to Redis, and m, which is a thousandth to Kubernetes.
var byteUnits = map[string]float64{
	"": 1, "k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15,
	"Ki": 1 << 10, "Mi": 1 << 20, "Gi": 1 << 30, "Ti": 1 << 40, "Pi": 1 << 50,
}

// ParseSize reads a number of bytes: 1048576, 64MiB, 2 GB, or Kubernetes' 1.5Gi and 2G. Its error
// says what to give instead.
func ParseSize(text string) (int64, error) {
	number, unit := splitSize(text)
	size, known := byteUnits[unit]

	n, err := strconv.ParseFloat(number, 64)
	if !known || err != nil || n < 0 || !(n*size < 1<<62) { // also NaN
		return 0, errors.New("give bytes, or a number with KiB, MiB, GiB, kB, MB or GB")
	}
	return int64(n * size), nil
}

// smallestLikelySize is the number from which a size without a unit probably means bytes.
const smallestLikelySize = 64 << 10

// MissingUnit returns a sentence if a size is a small number without a unit, and otherwise "".
// People who type 500 mean megabytes or gigabytes.
func MissingUnit(text string) string {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil || !(n > 0 && n < smallestLikelySize) { // also NaN
		return ""
	}
	return fmt.Sprintf("%[1]g has no unit: write %[1]gGiB, %[1]gMiB, or %[1]gB for bytes", n)
}

// splitSize returns the number of a size, and its unit without the B.
func splitSize(text string) (number, unit string) {
	text = strings.TrimSuffix(text, "B")
	number = strings.TrimRight(text, "kKMGTPi")
	return strings.TrimSpace(number), text[len(number):]
}

// FormatSize uses the largest binary unit that loses nothing.
func FormatSize(n int64) string {
	unit := ""
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n <= 0 || n%1024 != 0 {
			break
		}
		n, unit = n/1024, larger
	}
	return strconv.FormatInt(n, 10) + unit
}

// Quantity spells a size as Kubernetes does, with a whole number: 10GiB becomes 10Gi, and 1.5Gi 1536Mi.
// It returns any other text unchanged, for the caller to validate.
func Quantity(text string) string {
	n, err := ParseSize(text)
	if err != nil {
		return text
	}

	number, unit := splitSize(text)
	if strings.Trim(number, "0123456789") == "" && unit != "K" {
		return number + unit
	}
	if unit != "" && !strings.HasSuffix(unit, "i") && n%1e6 == 0 {
		return strconv.FormatInt(n/1e6, 10) + "M"
	}
	return strings.TrimSuffix(FormatSize(n), "B")
}
