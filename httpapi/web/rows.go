package web

import (
	"bytes"
	"encoding/json"
	"iter"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"
)

const (
	// ChunkSize is the chunk size of a streamed response.
	ChunkSize = 64 << 10
	// listTimeout limits how long a client may take to read a list, and thus how long it pins
	// the underlying view.
	listTimeout = 2 * time.Minute
)

// Rows is a list response of any length. Rows are encoded as the client reads, so a slow
// client costs one chunk instead of a full copy. Holding the underlying view of the store
// costs almost nothing.
type Rows iter.Seq[any]

// RowsIn returns the elements of list as rows.
func RowsIn[T any](list []T) Rows {
	return func(yield func(any) bool) {
		for _, row := range list {
			if !yield(row) {
				return
			}
		}
	}
}

// writeRows sends a list, in chunks if it does not fit in one.
func (s *Server) writeRows(c *gin.Context, r Route, status int, list Rows) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	buf.WriteByte('[')
	for row := range list {
		if buf.Len() >= ChunkSize {
			if !writePiece(c, status, &buf) {
				return
			}
		}
		if buf.Len() > 1 || c.Writer.Written() {
			buf.WriteByte(',')
		}
		if err := enc.Encode(row); err != nil {
			s.fail(c, r, err)
			return
		}
		buf.Truncate(buf.Len() - 1) // drop the encoder's newline
	}
	buf.WriteByte(']')
	if !c.Writer.Written() && buf.Len() <= largeAnswer {
		WriteBody(c, status, ContentJSON, buf.Bytes())
		return
	}
	writePiece(c, status, &buf)
}

// writePiece sends and resets buf. It returns false if the client has disconnected.
func writePiece(c *gin.Context, status int, buf *bytes.Buffer) bool {
	if !c.Writer.Written() {
		StartBody(c, status, ContentJSON)
		http.NewResponseController(Unwrap(c.Writer)).SetWriteDeadline(time.Now().Add(listTimeout))
	}
	_, err := c.Writer.Write(buf.Bytes())
	buf.Reset()
	return err == nil
}
