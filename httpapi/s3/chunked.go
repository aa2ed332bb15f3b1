package s3

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"
)

const (
	// maxChunkLine limits a chunk's header and a line of the trailer, in bytes.
	maxChunkLine = 4 << 10
	// maxTrailerLines limits the trailer, including its empty lines.
	maxTrailerLines = 8
)

// chunkedReader decodes an aws-chunked body:
//
//	<size in hex>[;chunk-signature=<hex>]\r\n<data>\r\n   any number of times
//	0[;chunk-signature=<hex>]\r\n
//	[<name>:<value>\r\n]                                  the trailer
//	[x-amz-trailer-signature:<hex>\r\n]
//	\r\n
//
// It returns a chunk's data before it has verified the chunk's signature, so it needs no
// buffer. The caller must not act on the data before io.EOF.
type chunkedReader struct {
	r         *bufio.Reader
	chain     *chain    // nil if signatures are not verified
	hash      hash.Hash // of the current chunk; nil without chain
	signature string    // of the current chunk
	remaining int64     // bytes of the current chunk that are still to be read
	trailer   http.Header
	err       error
}

func newChunkedReader(r io.Reader, signatures *chain) *chunkedReader {
	c := &chunkedReader{r: bufio.NewReaderSize(r, maxChunkLine), chain: signatures, trailer: http.Header{}}
	if signatures != nil {
		c.hash = sha256.New()
	}
	return c
}

func (c *chunkedReader) Read(p []byte) (int, error) {
	if c.err == nil && c.remaining == 0 {
		c.err = c.beginChunk()
	}
	if c.err != nil {
		return 0, c.err
	}
	n, err := c.r.Read(p[:min(int64(len(p)), c.remaining)])
	c.remaining -= int64(n)
	if c.hash != nil {
		c.hash.Write(p[:n])
	}
	switch {
	case err != nil && (err != io.EOF || c.remaining > 0):
		c.err = truncated(err)
	case c.remaining == 0:
		c.err = c.endChunk()
	}
	return n, c.err
}

// beginChunk reads a chunk's header. After the last chunk it reads the trailer and returns
// io.EOF.
func (c *chunkedReader) beginChunk() error {
	line, err := c.line()
	if err != nil {
		return truncated(err)
	}
	digits, extension, _ := strings.Cut(line, ";")
	size, err := strconv.ParseUint(digits, 16, 63)
	if err != nil {
		return invalidRequest.errorf("the aws-chunked body is malformed: %.40q is not the size of a chunk", digits)
	}
	c.remaining, c.signature = int64(size), strings.TrimPrefix(extension, "chunk-signature=")
	if size > 0 {
		return nil
	}
	if err := c.verifyChunk(); err != nil {
		return err
	}
	return c.readTrailer()
}

func (c *chunkedReader) endChunk() error {
	line, err := c.line()
	if err != nil {
		return truncated(err)
	}
	if line != "" {
		return invalidRequest.errorf("the aws-chunked body is malformed: a chunk is longer than its header says")
	}
	return c.verifyChunk()
}

func (c *chunkedReader) verifyChunk() error {
	if c.chain == nil {
		return nil
	}
	defer c.hash.Reset()
	if !c.chain.acceptChunk(c.signature, c.hash.Sum(nil)) {
		return signatureDoesNotMatch.errorf("the signature of a chunk is wrong")
	}
	return nil
}

// readTrailer reads to the end of the body, and returns io.EOF if the trailer is valid.
// Clients differ in where they put empty lines, so those are skipped.
func (c *chunkedReader) readTrailer() error {
	var text, signature string
	for range maxTrailerLines {
		line, err := c.line()
		name, value, found := strings.Cut(line, ":")
		name, value = strings.ToLower(name), strings.TrimSpace(value)
		switch {
		case err == io.EOF && line == "":
			if c.chain != nil && text != "" && !c.chain.acceptTrailer(signature, text) {
				return signatureDoesNotMatch.errorf("the signature of the trailer is wrong")
			}
			return io.EOF
		case err != nil:
			return truncated(err)
		case line == "":
		case !found:
			return malformedTrailer.errorf("%.40q is not <name>:<value>", line)
		case name == "x-amz-trailer-signature":
			signature = value
		default:
			c.trailer.Add(name, value)
			text += name + ":" + value + "\n"
		}
	}
	return malformedTrailer.errorf("the trailer has %d lines or more", maxTrailerLines)
}

// line returns the next line without its end. With an error, it returns the bytes read.
func (c *chunkedReader) line() (string, error) {
	line, err := c.r.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return "", invalidRequest.errorf("the aws-chunked body is malformed: a line is longer than %d bytes", maxChunkLine)
	}
	if err != nil {
		return string(line), err
	}
	return strings.TrimSuffix(string(line[:len(line)-1]), "\r"), nil
}

// truncated turns an io.EOF in the middle of the body into an error.
func truncated(err error) error {
	if err == io.EOF {
		return incompleteBody.errorf("the aws-chunked body ends too early")
	}
	return err
}
