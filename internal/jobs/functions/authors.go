package functions

import (
	"bytes"
	"slices"
	"strings"
)

// Unknown stands among Authors for a function that nobody has recorded, as before data format 10.
const Unknown = "unknown"

const (
	maxAuthors = 16
	nobody     = "none"
)

// Authors has the fingerprints of the functions whose answers an object holds. It keeps the first maxAuthors.
type Authors []string

// ParseAuthors is the inverse of String. An empty text gives Unknown.
func ParseAuthors(text string) Authors {
	if text == nobody {
		return nil
	}
	return Authors{}.With(strings.Split(text, ",")...)
}

// String returns the value for an object's metadata.
func (a Authors) String() string {
	if len(a) == 0 {
		return nobody
	}
	return strings.Join(a, ",")
}

// With adds fingerprints. Any other text counts as Unknown.
func (a Authors) With(fingerprints ...string) Authors {
	for _, fingerprint := range fingerprints {
		if !slices.Contains(a, fingerprint) && !fingerprintPattern.MatchString(fingerprint) {
			fingerprint = Unknown
		}
		if len(a) < maxAuthors && !slices.Contains(a, fingerprint) {
			a = append(slices.Clip(a), fingerprint)
		}
	}
	return a
}

// AuthorsOfSaved reads the field "function" before the "value" of each saved line. An answer without that
// field is the sender's own. A line without a value, such as the mark of a failure, has no author.
func AuthorsOfSaved(lines []byte, sender string) (authors Authors) {
	for line := range bytes.Lines(lines) {
		head, _, isAnswer := bytes.Cut(line, []byte(`"value":`))
		if !isAnswer {
			continue
		}

		named := sender
		if _, rest, found := bytes.Cut(head, []byte(`"function":"`)); found {
			named, _, _ = strings.Cut(string(rest), `"`)
		}
		authors = authors.With(strings.SplitN(named, ",", maxAuthors+1)...)
	}
	return authors
}
