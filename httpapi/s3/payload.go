package s3

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// payload is the decoded body of a request. It returns io.EOF only if the body matches its
// size and all of its signatures and checksums, so the store never commits a wrong body.
type payload struct {
	r        io.Reader
	size     int64 // announced size, or -1
	read     int64
	checksum checksum // complete after io.EOF
	md5      hash.Hash
	hashes   []hash.Hash
	checks   []func() error // run after the last byte
}

// newPayload reads the headers that describe a body. length is the body's Content-Length,
// and signatures is nil if the agent verifies none.
func newPayload(body io.Reader, length int64, h http.Header, signatures *chain) (*payload, error) {
	p := &payload{r: body, size: length, md5: md5.New()}
	p.hashes = append(p.hashes, p.md5)
	var trailer http.Header
	var err error
	switch mode := h.Get(contentSHA256); mode {
	case "", unsignedPayload:
	case "STREAMING-UNSIGNED-PAYLOAD-TRAILER":
		trailer, err = p.decodeChunks(h, nil)
	case "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER":
		trailer, err = p.decodeChunks(h, signatures)
	default:
		err = p.expectSHA256(mode)
	}
	if err != nil {
		return nil, err
	}
	if trailer == nil && strings.Contains(h.Get("Content-Encoding"), "aws-chunked") && h.Get("X-Amz-Decoded-Content-Length") != "" {
		return nil, invalidRequest.errorf("an aws-chunked body needs a STREAMING-* value in x-amz-content-sha256")
	}
	if err := p.expectMD5(h); err != nil {
		return nil, err
	}
	return p, p.expectChecksum(h, trailer)
}

func (p *payload) decodeChunks(h http.Header, signatures *chain) (trailer http.Header, err error) {
	size, err := strconv.ParseUint(h.Get("X-Amz-Decoded-Content-Length"), 10, 63)
	if err != nil {
		return nil, missingContentLength.errorf("an aws-chunked body needs its size in x-amz-decoded-content-length")
	}
	chunks := newChunkedReader(p.r, signatures)
	p.r, p.size = chunks, int64(size)
	return chunks.trailer, nil
}

func (p *payload) expectSHA256(text string) error {
	want, err := hex.DecodeString(text)
	if err != nil || len(want) != sha256.Size {
		return invalidArgument.errorf("x-amz-content-sha256 is %.80q: give a SHA-256 in hexadecimal, or %s", text, unsignedPayload)
	}
	h := sha256.New()
	p.hashes = append(p.hashes, h)
	p.expect(h, want, sha256Mismatch, "x-amz-content-sha256")
	return nil
}

func (p *payload) expectMD5(h http.Header) error {
	if h["Content-Md5"] == nil {
		return nil
	}
	want, err := base64.StdEncoding.DecodeString(h.Get("Content-Md5"))
	if err != nil || len(want) != md5.Size {
		return invalidDigest.errorf("Content-MD5 is not valid: give %d bytes in base64", md5.Size)
	}
	p.expect(p.md5, want, badDigest, "Content-MD5")
	return nil
}

func (p *payload) expect(h hash.Hash, want []byte, mismatch code, header string) {
	p.checks = append(p.checks, func() error {
		if !bytes.Equal(h.Sum(nil), want) {
			return mismatch.errorf("the bytes received do not match %s", header)
		}
		return nil
	})
}

func (p *payload) expectChecksum(h, trailer http.Header) (err error) {
	if p.checksum, err = parseChecksum(h); err != nil {
		return err
	}
	if trailer != nil {
		p.checks = append(p.checks, func() error { return p.takeTrailer(trailer) })
	}
	if p.checksum.algorithm != "" {
		digest := algorithms[p.checksum.algorithm]()
		p.hashes = append(p.hashes, digest)
		p.checks = append(p.checks, func() error { return p.checksum.verify(digest.Sum(nil)) })
	}
	return nil
}

// takeTrailer completes the checksum. It rejects other entries, because they were not
// announced and so cannot be verified.
func (p *payload) takeTrailer(trailer http.Header) error {
	for name, values := range trailer {
		if p.checksum.value != "" || !strings.EqualFold(name, checksumPrefix+p.checksum.algorithm) {
			return malformedTrailer.errorf("the trailer has %.40q, which x-amz-trailer does not announce", name)
		}
		p.checksum.value = strings.Join(values, ",")
	}
	return nil
}

func (p *payload) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	p.read += int64(n)
	if p.size >= 0 && (p.read > p.size || err == io.EOF && p.read < p.size) {
		return 0, incompleteBody.errorf("the body does not have the %d bytes that the request announced", p.size)
	}
	for _, h := range p.hashes {
		h.Write(b[:n])
	}
	for err == io.EOF && len(p.checks) > 0 {
		if failure := p.checks[0](); failure != nil {
			return 0, failure
		}
		p.checks = p.checks[1:]
	}
	return n, err
}

// etag returns the MD5 of the bytes read, in hexadecimal.
func (p *payload) etag() string { return hex.EncodeToString(p.md5.Sum(nil)) }
