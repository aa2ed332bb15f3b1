package httpapi

import (
	"bytes"
	"encoding/json"
	"iter"
	"net/http"
	"time"

	"github.com/gin-gonic/gin"
)

const (
	// piece is the chunk size of a streamed response.
	piece = 64 << 10
	// listTimeout limits how long a client may take to read a list, and thus how long it pins
	// the underlying view.
	listTimeout = 2 * time.Minute
)

// rows is a list response of any length. Rows are encoded as the client reads, so a slow
// client costs one chunk instead of a full copy. Holding the underlying view of the store
// costs almost nothing.
type rows iter.Seq[any]

// rowsIn returns the elements of list as rows.
func rowsIn[T any](list []T) rows {
	return func(yield func(any) bool) {
		for _, row := range list {
			if !yield(row) {
				return
			}
		}
	}
}

// writeRows sends a list, in chunks if it does not fit in one.
func (s *Server) writeRows(c *gin.Context, r route, status int, list rows) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	buf.WriteByte('[')
	for row := range list {
		if buf.Len() >= piece {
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
		writeBody(c, status, contentJSON, buf.Bytes())
		return
	}
	writePiece(c, status, &buf)
}

// writePiece sends and resets buf. It returns false if the client has disconnected.
func writePiece(c *gin.Context, status int, buf *bytes.Buffer) bool {
	if !c.Writer.Written() {
		startBody(c, status, contentJSON)
		http.NewResponseController(unwrap(c.Writer)).SetWriteDeadline(time.Now().Add(listTimeout))
	}
	_, err := c.Writer.Write(buf.Bytes())
	buf.Reset()
	return err == nil
}
