package groups

import (
	"bufio"
	"io"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/buffers"
)

// request is a line that a consumer sent, with the data behind it.
type request struct {
	wire.ConsumeRequest
	buffer   *buffers.Buffer // holds the bytes of Forward.Data; may be nil
	parseErr error           // the line is malformed; the connection will be closed
}

// nextLine returns a line of at most maxLine bytes. The last one needs no newline.
func nextLine(in *bufio.Reader) (line []byte, err error) {
	for {
		part, err := in.ReadSlice('\n')
		line = append(line, part...)

		switch {
		case len(line) > maxLine:
			return nil, bufio.ErrTooLong
		case err == nil || (err != bufio.ErrBufferFull && len(line) > 0):
			return line, nil
		case err != bufio.ErrBufferFull:
			return nil, err
		}
	}
}

// readRequest returns the next request. After an error, no further one can be read.
func (c *Consumer) readRequest(in *bufio.Reader) (r request, err error) {
	line, err := nextLine(in)
	if err != nil {
		return r, err
	}

	r.parseErr = readLine(line, &r.ConsumeRequest)
	if r.parseErr != nil || r.Forward == nil || len(r.Forward.Data) == 0 {
		return r, nil
	}
	if !c.spec.Forward || r.Validate() != nil { // it will be refused
		return r, skipData(in, r.Forward.Data)
	}

	r.buffer, err = c.hub.readData(in, r.Forward.Data)
	return r, err
}

func skipData(in io.Reader, list []wire.NamedData) error {
	for _, data := range list {
		if _, err := io.CopyN(io.Discard, in, max(data.Length, 0)); err != nil {
			return err
		}
	}
	return nil
}

// readData sets the Bytes of valid data, and returns the buffer that holds them.
func (h *Hub) readData(in io.Reader, list []wire.NamedData) (*buffers.Buffer, error) {
	total := 0
	for _, data := range list {
		total += int(data.Length)
	}

	buffer := h.buffers.Get(total)
	rest := buffer.Bytes[:total]
	if _, err := io.ReadFull(in, rest); err != nil {
		return nil, err
	}

	for i, data := range list {
		list[i].Bytes, rest = rest[:data.Length], rest[data.Length:]
	}
	return buffer, nil
}
