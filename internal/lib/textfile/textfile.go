// Package textfile reads small files that people write, whichever editor saved
// them: configuration, tokens and keys.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// maxSize bounds a file, in bytes. A hundred thousand tokens fit, but a video or a device that was
// named by mistake does not fill the memory.
const maxSize = 16 << 20

// Read returns the text of a file, as [Decode] does.
//
// It returns an error if the file cannot be read, is larger than 16 MiB, or is not text.
func Read(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	b, err := io.ReadAll(io.LimitReader(file, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(b) > maxSize {
		return nil, fmt.Errorf("%s is larger than %d MiB: check that it is the right file", path, maxSize>>20)
	}

	text := Decode(b)
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, fmt.Errorf("%s contains NUL, so it is not text: save it as UTF-8", path)
	}
	return text, nil
}

// Decode returns text as UTF-8, with \n line endings and no byte-order mark. It may be UTF-16
// if it starts with a byte-order mark.
func Decode(b []byte) []byte {
	b, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), b) // bad UTF-16 becomes U+FFFD, and is no error

	b = bytes.ReplaceAll(b, []byte("\r\n"), []byte("\n"))
	return bytes.ReplaceAll(b, []byte("\r"), []byte("\n"))
}
