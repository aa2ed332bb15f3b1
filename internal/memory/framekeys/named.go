package framekeys

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// NamedSuffix returns what stands for named data where a size would, in a key and in a queue's entry.
// No size can begin with its question mark.
func NamedSuffix(data wire.NamedData) string { return "?" + data.Name + ":" + data.Format }

// ParseNamedSuffix returns the name and the format in a result of NamedSuffix.
func ParseNamedSuffix(suffix string) (wire.NamedData, bool) {
	rest, isNamed := strings.CutPrefix(suffix, "?")
	name, format, hasFormat := strings.Cut(rest, ":")
	return wire.NamedData{Name: name, Format: format}, isNamed && hasFormat && IsSize(name)
}
