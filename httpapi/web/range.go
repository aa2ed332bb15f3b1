package web

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// ParseRange parses a Range header. A nil result means the whole object. As RFC 9110 allows,
// ParseRange ignores a header with several ranges or with a unit other than bytes.
//
// Errors: ErrRange for a malformed byte range.
func ParseRange(header string) (*objects.Range, error) {
	unit, spec, found := strings.Cut(header, "=")
	if !found || !strings.EqualFold(strings.TrimSpace(unit), "bytes") || strings.Contains(spec, ",") {
		return nil, nil
	}
	bad := wire.InField("Range", wire.Errorf(wire.CodeRange, "%q is not a valid range: give bytes=<first>-<last>, bytes=<first>- or bytes=-<count>", Clip(header)))
	first, last, dash := strings.Cut(strings.TrimSpace(spec), "-")
	if !dash || first == "" && last == "" {
		return nil, bad
	}
	if first == "" {
		n, err := position(last)
		if err != nil || n == 0 {
			return nil, bad
		}
		return &objects.Range{Offset: -n, Length: -1}, nil
	}
	from, err := position(first)
	if err != nil {
		return nil, bad
	}
	if last == "" {
		return &objects.Range{Offset: from, Length: -1}, nil
	}
	to, err := position(last)
	if err != nil || to < from {
		return nil, bad
	}
	return &objects.Range{Offset: from, Length: to - from + 1}, nil
}

// position parses a byte position and saturates on overflow.
func position(s string) (int64, error) {
	n, err := strconv.ParseUint(s, 10, 63)
	if errors.Is(err, strconv.ErrRange) || n == math.MaxInt64 {
		return math.MaxInt64 - 1, nil
	}
	return int64(n), err
}
