package objectstream

import (
	"encoding/json"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Writer writes a stream. It does not buffer.
type Writer struct {
	out   io.Writer
	lines *json.Encoder
}

// NewWriter returns a Writer.
func NewWriter(out io.Writer) *Writer {
	lines := json.NewEncoder(out)
	lines.SetEscapeHTML(false)
	return &Writer{out: out, lines: lines}
}

// Upload writes an object that is to be stored. Its key must be valid UTF-8, or JSON would change it.
func (w *Writer) Upload(u Upload, data []byte) error { return w.write(u, data) }

// Download writes an object that was asked for.
func (w *Writer) Download(info objects.Info, data []byte) error { return w.write(info, data) }

// Failure writes why an object that was asked for does not come.
func (w *Writer) Failure(key objects.Key, cause *wire.Error) error {
	return w.lines.Encode(struct {
		Key   objects.Key `json:"key"`
		Size  int64       `json:"size"`
		Error *wire.Error `json:"error"`
	}{Key: key, Error: cause})
}

func (w *Writer) write(line any, data []byte) error {
	if err := w.lines.Encode(line); err != nil {
		return err
	}

	_, err := w.out.Write(data)
	return err
}
