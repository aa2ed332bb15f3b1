package framewrite

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// A format that the data cannot reveal is recorded as the expiry time of the data key:
// formatEpoch plus "1" and the format's name, read as a number in base 36. So it needs no
// key, and whoever deletes or overwrites the data removes it too. The times lie between
// the years 2128 and 2307, which is near enough for a time.Duration.
//
// The Python package has the same rule in _encoding/formats.py.
const formatEpoch = 5_000_000_000_000

// unknownFormat is recorded in place of a name that does not fit.
const unknownFormat = "unknown"

var recordable = regexp.MustCompile(`^[a-z0-9]{1,8}$`)

// RecordsFormat reports whether Store records a format with the data. It does not for
// bgr24, which readers assume for data of that length.
func RecordsFormat(format string) bool { return format != "" && format != "bgr24" }

func expiryOfFormat(format string) int64 {
	if !recordable.MatchString(format) {
		format = unknownFormat
	}
	n, _ := strconv.ParseInt("1"+format, 36, 64)
	return formatEpoch + n
}

// FormatOfExpiry returns the format that the expiry time of a data key records, or "".
func FormatOfExpiry(at int64) string {
	if format, found := strings.CutPrefix(strconv.FormatInt(at-formatEpoch, 36), "1"); found && recordable.MatchString(format) {
		return format
	}
	return ""
}

// NeedRecord returns the data keys whose readers depend on the recorded format.
func NeedRecord(pairs []Pair, format string) (keys []string) {
	if !RecordsFormat(format) {
		return nil
	}
	for _, p := range pairs {
		if _, size, isData := wire.ParseDataKey(p.Key); isData && needsRecord(Size{size, p.Value}, format) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// needsRecord reports whether the data of a size do not describe themselves.
func needsRecord(s Size, format string) bool {
	if !RecordsFormat(format) {
		return false
	}
	h, isPicture := images.Probe(s.Data)
	return !isPicture || h.Size() != s.Name
}
