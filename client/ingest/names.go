package ingest

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// CompareNames compares file names in natural order: shot-2 precedes shot-10. The result
// is negative if a comes first, and 0 for equal names.
func CompareNames(a, b string) int {
	x, y := a, b
	for x != "" && y != "" {
		i, j := digits(x), digits(y)
		if i > 0 && j > 0 {
			n, m := strings.TrimLeft(x[:i], "0"), strings.TrimLeft(y[:j], "0")
			if c := cmp.Or(cmp.Compare(len(n), len(m)), strings.Compare(n, m)); c != 0 {
				return c
			}
			x, y = x[i:], y[j:]
			continue
		}
		if x[0] != y[0] {
			return cmp.Compare(x[0], y[0])
		}
		x, y = x[1:], y[1:]
	}
	return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(a, b))
}

// partial lists the extensions that programs use for incomplete files.
var partial = []string{".part", ".partial", ".filepart", ".crdownload", ".download", ".tmp", ".temp", ".opdownload", ".!ut", ".aria2"}

// IsPartial reports whether name marks an incomplete file.
func IsPartial(name string) bool {
	name = strings.ToLower(name)
	return strings.HasPrefix(name, "~$") || slices.Contains(partial, path.Ext(name))
}

// digits returns the number of leading digits in s.
func digits(s string) int {
	n := 0
	for n < len(s) && '0' <= s[n] && s[n] <= '9' {
		n++
	}
	return n
}
