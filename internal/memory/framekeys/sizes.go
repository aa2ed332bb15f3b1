package framekeys

import "github.com/framedb/framedb/client/wire"

// Limits on the sizes of one frame.
const (
	MaxSizes     = 64
	MaxSizeBytes = 64
)

// CheckSizes validates the size names of one frame, usually "<W>x<H>". A frame has at most
// 64 sizes. Each name has 1 to 64 letters, digits, ".", "-" and "_", starts with a letter
// or digit, and does not contain "__". Writes and decrements share this rule, so every
// stored frame can be released.
//
// Errors: ErrInvalidArgument.
func CheckSizes(sizes ...string) error {
	if len(sizes) > MaxSizes {
		return wire.Errorf(wire.CodeInvalidArgument, "%d are too many: give at most %d", len(sizes), MaxSizes)
	}
	for _, s := range sizes {
		if !IsSize(s) {
			return wire.Errorf(wire.CodeInvalidArgument, "%.100q is not allowed: give <W>x<H>", s)
		}
	}
	return nil
}

// IsSize reports whether s is a valid name of a size.
func IsSize(s string) bool {
	if s == "" || len(s) > MaxSizeBytes {
		return false
	}
	for i := range len(s) {
		switch c := s[i]; {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		case i == 0, c == '_' && s[i-1] == '_':
			return false
		case c != '.' && c != '-' && c != '_':
			return false
		}
	}
	return true
}
