package objecttar

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Span selects the keys that begin with Prefix, sort after After, and do not sort after Last.
// An empty field selects all.
type Span struct {
	Prefix      string
	After, Last objects.Key
}

// Reader reads the objects of a tar, one at a time.
type Reader struct {
	body io.Closer
	tar  *tar.Reader
	data []byte

	current *tar.Header
}

// Open asks the agent at the URL base for a tar. The caller closes the reader.
func Open(ctx context.Context, web *http.Client, base string, id wire.FrameDBID, span Span) (*Reader, error) {
	query := url.Values{"prefix": {span.Prefix}, "after": {string(span.After)}, "last": {string(span.Last)}}
	target := base + "/v1/framedbs/" + url.PathEscape(string(id)) + "/tar?" + query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return nil, err
	}

	res, err := web.Do(req)
	if err != nil {
		return nil, err
	}
	if res.StatusCode != http.StatusOK || res.Header.Get("Content-Type") != ContentType {
		res.Body.Close()
		return nil, fmt.Errorf("the agent sends no tar: %s", res.Status)
	}
	return NewReader(res.Body), nil
}

// NewReader returns a Reader of body.
func NewReader(body io.ReadCloser) *Reader {
	return &Reader{body: body, tar: tar.NewReader(bufio.NewReaderSize(body, 64<<10))}
}

// Next moves to the next object, and returns its key. It returns io.EOF at the end.
func (r *Reader) Next() (objects.Key, error) {
	for {
		h, err := r.tar.Next()
		if err != nil {
			return "", err
		}
		if h.Typeflag == tar.TypeXGlobalHeader {
			return "", errors.New("the tar has failed: " + h.PAXRecords["comment"])
		}

		if key, isObject := h.PAXRecords[recordKey]; isObject {
			r.current = h
			return objects.Key(key), nil
		}
	}
}

// Bytes returns the object that Next has found, and its checksum. The bytes are valid until the next
// call. They are verified, unless the object is linked.
//
// Errors: ErrTooLarge above limit, ErrCorrupt, and those of the connection.
func (r *Reader) Bytes(limit int64) ([]byte, objects.Sum, error) {
	key, size := r.current.PAXRecords[recordKey], r.current.Size
	sum, err := objects.ParseSum(r.current.PAXRecords[recordChecksum])
	if err != nil {
		return nil, sum, err
	}
	if size < 0 || size > limit {
		return nil, sum, wire.Errorf(wire.CodeTooLarge, "object %q has %d bytes, more than %d", key, size, limit)
	}

	r.data = slices.Grow(r.data[:0], int(size))[:size]
	if _, err := io.ReadFull(r.tar, r.data); err != nil {
		return nil, sum, err
	}
	if _, isLinked := r.Linked(); !isLinked && objects.SumOf(r.data) != sum {
		return nil, sum, wire.Errorf(wire.CodeCorrupt, "object %q was damaged on its way: checksum mismatch", key)
	}
	return r.data, sum, nil
}

// Linked reports whether the object that Next has found is a linked file, and when that was modified.
func (r *Reader) Linked() (modified time.Time, isLinked bool) {
	if r.current.PAXRecords[recordLinked] == "" {
		return time.Time{}, false
	}

	modified, _ = time.Parse(time.RFC3339, r.current.PAXRecords[recordPrefix+"modified"]) // a missing time is zero
	return modified, true
}

// Close ends the transfer.
func (r *Reader) Close() error { return r.body.Close() }
