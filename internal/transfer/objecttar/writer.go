package objecttar

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Writer writes a tar. It does not buffer.
type Writer struct {
	out     io.Writer
	tar     *tar.Writer
	withCRC bool
}

// NewWriter returns a Writer. withCRC adds each object's CRC-32, for readers that cannot compute xxh3.
func NewWriter(out io.Writer, withCRC bool) *Writer {
	return &Writer{out: out, tar: tar.NewWriter(out), withCRC: withCRC}
}

// Add writes an object whose bytes are verified.
func (w *Writer) Add(info objects.Info, data []byte) error {
	h := headerOf(info)
	if w.withCRC {
		h.PAXRecords[recordCRC] = formatCRC(crc32.ChecksumIEEE(data))
	}
	return w.write(h, data)
}

// Copy writes an object from its reader, which must fail before its last byte if the object is damaged.
func (w *Writer) Copy(info objects.Info, r io.WriterTo) error {
	h := headerOf(info)
	if err := w.tar.WriteHeader(h); err != nil {
		return err
	}
	if !w.withCRC {
		_, err := r.WriteTo(w.tar)
		return err
	}

	crc := crc32.NewIEEE()
	if _, err := r.WriteTo(io.MultiWriter(w.tar, crc)); err != nil {
		return err
	}
	text := formatCRC(crc.Sum32())
	return w.write(&tar.Header{Name: crcFile, Size: int64(len(text)), Mode: 0o644, ModTime: h.ModTime}, []byte(text))
}

func formatCRC(crc uint32) string { return fmt.Sprintf("%08x", crc) }

func (w *Writer) write(h *tar.Header, data []byte) error {
	if err := w.tar.WriteHeader(h); err != nil {
		return err
	}
	_, err := w.tar.Write(data)
	return err
}

// Close ends a complete tar.
func (w *Writer) Close() error { return w.tar.Close() }

// Fail ends the tar so that no reader takes it for complete. Between two objects it also tells the
// cause. key names the object that could not be read, and is empty for any other failure.
func (w *Writer) Fail(key objects.Key, cause *wire.Error) {
	if w.tar.Flush() != nil {
		return // it ends inside an object already, or nobody reads it
	}

	comment, _ := json.Marshal(struct { // strings and numbers always marshal
		wire.Failure
		Key objects.Key `json:"key,omitempty"`
	}{wire.FailureOf(cause), key})

	var note bytes.Buffer
	t := tar.NewWriter(&note)
	t.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": string(comment)}})
	t.Flush()

	// The second header announces records that never come.
	w.out.Write(append(note.Bytes(), note.Bytes()[:blockSize]...))
}
