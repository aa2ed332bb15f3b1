// Package textfile reads small files that people write, whichever editor saved
// them: configuration, tokens and keys.
package textfile

import (
	"bytes"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read returns the text of a file as UTF-8, with \n line endings and no byte-order mark.
// The file may be UTF-16 if it starts with a byte-order mark.
//
// It returns an error if the file cannot be read.
func Read(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), b); err == nil {
		b = text
	}
	return bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n")), nil
}
