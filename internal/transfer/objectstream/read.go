package objectstream

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Reader reads a stream. After each line, the caller must call Bytes with the line's size. After an
// error, the rest of the stream cannot be read.
type Reader struct {
	in      *bufio.Reader
	entries int
}

// NewReader returns a Reader.
func NewReader(in io.Reader) *Reader { return &Reader{in: bufio.NewReaderSize(in, MaxLine)} }

// Upload reads the line of an object that is to be stored. The caller validates its key and its
// metadata, because a bad one does not keep the next entry from being read.
//
// Errors: io.EOF at the end, ErrTooLarge above a limit, CodeMalformed, and those of the input.
func (r *Reader) Upload() (Upload, error) {
	line, err := r.line()
	if err != nil {
		return Upload{}, err
	}

	u := Upload{Size: -1}
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&u); err != nil {
		return Upload{}, r.malformed("its line is not the JSON of an object: %.200s", err)
	}
	if len(bytes.TrimSpace(line[decoder.InputOffset():])) > 0 {
		return Upload{}, r.malformed("its line goes on after the JSON")
	}

	u.Key = withoutRepairs(u.Key, line)
	return u, r.checkSize(u.Key, u.Size, MaxPutObject)
}

// withoutRepairs keeps a key invalid in which encoding/json has replaced bad UTF-8 or half of a
// surrogate pair. The object would otherwise be stored under another name.
func withoutRepairs(key objects.Key, line []byte) objects.Key {
	const replacement = string(utf8.RuneError)

	found := strings.Count(string(key), replacement)
	if found == 0 {
		return key
	}

	written := bytes.Count(line, []byte(replacement))
	if utf8.Valid(line) && found <= written+bytes.Count(bytes.ToLower(line), []byte(`\ufffd`)) {
		return key
	}
	return objects.Key(strings.ReplaceAll(string(key), replacement, "\xff"))
}

// Download reads a line of the answer to a get. It ignores the fields of later versions.
//
// Errors: those of Upload.
func (r *Reader) Download() (Download, error) {
	line, err := r.line()
	if err != nil {
		return Download{}, err
	}

	d := Download{Info: objects.Info{Size: -1}}
	if err := json.Unmarshal(line, &d); err != nil {
		return Download{}, r.malformed("its line is not the JSON of an object: %.200s", err)
	}
	return d, r.checkSize(d.Key, d.Size, MaxGetObject)
}

// Bytes fills data with the bytes that follow a line.
//
// Errors: CodeMalformed, and those of the input.
func (r *Reader) Bytes(data []byte) error {
	n, err := io.ReadFull(r.in, data)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		return r.malformed("the stream ends after %d of its %d bytes", n, len(data))
	}
	return err
}

func (r *Reader) line() ([]byte, error) {
	line, err := r.in.ReadSlice('\n')
	if len(line) == 0 {
		return nil, err
	}
	r.entries++

	switch {
	case r.entries > MaxObjects:
		return nil, wire.Errorf(wire.CodeTooLarge, "a stream has at most %d objects: send the others in another one", MaxObjects)
	case errors.Is(err, bufio.ErrBufferFull):
		return nil, r.malformed("its line has more than %d bytes", MaxLine)
	case err == io.EOF:
		return nil, r.malformed("the stream ends within its line")
	}
	return line, err
}

func (r *Reader) checkSize(key objects.Key, size, limit int64) error {
	switch {
	case size < 0:
		return r.malformed("its size is missing or negative")
	case size > limit:
		return wire.Errorf(wire.CodeTooLarge, "object %.255q has %d bytes, and a stream takes at most %d: give it a request of its own",
			key, size, limit)
	}
	return nil
}

func (r *Reader) malformed(format string, args ...any) error {
	return wire.Errorf(wire.CodeMalformed, "the entry with the index %d is malformed: "+format, append([]any{r.entries - 1}, args...)...)
}
