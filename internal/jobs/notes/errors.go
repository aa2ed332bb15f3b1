package notes

import (
	"errors"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// MaxMessage is how many bytes of a reason or of a failure's message are kept.
const MaxMessage = 2 << 10

// Clip shortens a text in its middle, because a traceback may have its cause at either end.
func Clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit/2]+" … "+text[len(text)-limit/2:], "")
}

// IsPassing reports whether an error says nothing about the job or an object, and may pass by itself.
func IsPassing(err error) bool {
	switch wire.CodeOf(err) {
	case wire.CodeUnavailable, wire.CodeTimeout, wire.CodeOverloaded, wire.CodeDiskFull, wire.CodeOutcomeUnknown, wire.CodeInternal:
		return true
	}
	return false
}

// IsSuperseded reports whether an error says that the job has got another version.
func IsSuperseded(err error) bool {
	return errors.Is(err, wire.ErrConflict) && wire.AsError(err).Field == "version"
}
