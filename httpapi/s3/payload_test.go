package s3

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
	"pgregory.net/rapid"
)

// hasher adapts a hash to minio-go's signer.
type hasher struct{ hash.Hash }

func (hasher) Close() {}

// signedChunks returns a request whose body minio-go has encoded in signed chunks, and that body.
func signedChunks(t rapid.TB, data []byte, trailer bool) (*http.Request, []byte) {
	r, _ := http.NewRequest(http.MethodPut, "http://agent/b/k", bytes.NewReader(data))
	if trailer {
		sum := sha256.Sum256(data)
		r.Trailer = http.Header{"X-Amz-Checksum-Sha256": {base64.StdEncoding.EncodeToString(sum[:])}}
	}
	r = signer.StreamingSignV4(r, testKey, testSecret, "", "us-east-1", int64(len(data)), time.Now().UTC(), hasher{sha256.New()})
	body, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	r.Body, r.ContentLength, r.Trailer = io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	return received(t, r), body
}

func readPayload(body io.Reader, length int64, h http.Header, signatures *chain) ([]byte, error) {
	p, err := newPayload(body, length, h, signatures)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(p)
}

// No change to a signed body yields other bytes: it is refused, or it concerns only the framing.
func TestPayloadDetectsChangedSignedChunks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		data := bytes.Repeat([]byte("0123456\r\n"), rapid.SampledFrom([]int{1, 7, 16_000}).Draw(t, "size"))
		r, body := signedChunks(t, data, rapid.Bool().Draw(t, "trailer"))
		read := func(body []byte) ([]byte, error) {
			signatures, err := verifyAt(r, time.Now())
			if err != nil {
				t.Fatal(err)
			}
			return readPayload(iotest.HalfReader(bytes.NewReader(body)), int64(len(body)), r.Header, signatures)
		}
		if got, err := read(body); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("got %d of %d bytes: %v", len(got), len(data), err)
		}
		at := rapid.IntRange(0, len(bytes.TrimSpace(body))-1).Draw(t, "at")
		if _, err := read(body[:at]); err == nil {
			t.Fatal("a truncated body was accepted")
		}
		body[at] ^= 1
		if got, err := read(body); err == nil && !bytes.Equal(got, data) {
			t.Fatal("a changed body was accepted")
		}
	})
}

func TestPayloadVerifiesEachSignature(t *testing.T) {
	r, body := signedChunks(t, make([]byte, 100<<10), true)
	pieces := bytes.Split(body, []byte("signature"))
	if len(pieces) != 5 { // two chunks, the empty one, and the trailer
		t.Fatalf("%d signatures", len(pieces)-1)
	}
	for i, piece := range pieces[1:] {
		piece[5] ^= 1
		signatures, _ := verifyAt(r, time.Now())
		if _, err := readPayload(bytes.NewReader(body), -1, r.Header, signatures); codeName(err) != "SignatureDoesNotMatch" {
			t.Errorf("signature %d: %v", i, err)
		}
		piece[5] ^= 1
	}
}

func TestPayloadRefusesATrailerWithoutItsSignature(t *testing.T) {
	r, body := signedChunks(t, []byte("data"), true)
	unsigned, _, found := bytes.Cut(body, []byte("x-amz-trailer-signature:"))
	signatures, err := verifyAt(r, time.Now())
	if !found || err != nil {
		t.Fatalf("%q: %v", body, err)
	}
	if _, err := readPayload(bytes.NewReader(append(unsigned, "\r\n"...)), -1, r.Header, signatures); codeName(err) != "SignatureDoesNotMatch" {
		t.Errorf("got %v", err)
	}
}

func unsignedChunks(size int, trailer string) http.Header {
	return http.Header{contentSHA256: {"STREAMING-UNSIGNED-PAYLOAD-TRAILER"}, "X-Amz-Decoded-Content-Length": {fmt.Sprint(size)}, "X-Amz-Trailer": {trailer}}
}

// The values are the published check values of the algorithms for "123456789".
func TestPayloadChecksumsMatchPublishedValues(t *testing.T) {
	for algorithm, value := range map[string]string{
		"crc32": "y/Q5Jg==", "crc32c": "4waSgw==", "crc64nvme": "rosUhgp5mIg=",
		"sha1": "98O8HYCOBHMq32eZZczDTKeuNEE=", "sha256": "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU=",
	} {
		for data, want := range map[string]string{"123456789": "", "123456780": "BadDigest"} {
			name, h := checksumPrefix+algorithm, http.Header{}
			h.Set(name, value)
			_, inHeader := readPayload(strings.NewReader(data), 9, h, nil)
			_, inTrailer := readPayload(strings.NewReader("9\r\n"+data+"\r\n0\r\n"+name+":"+value+"\r\n\r\n"), -1, unsignedChunks(9, name), nil)
			if codeName(inHeader) != want || codeName(inTrailer) != want {
				t.Errorf("%s of %s: %v; in the trailer: %v", algorithm, data, inHeader, inTrailer)
			}
		}
	}
}

func TestInvalidPayloadsGetS3ErrorCodes(t *testing.T) {
	for _, c := range []struct {
		header     http.Header
		body, want string
	}{
		{http.Header{contentSHA256: {emptySHA256}}, "a", "XAmzContentSHA256Mismatch"},
		{http.Header{contentSHA256: {"STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD"}}, "a", "InvalidArgument"},
		{http.Header{"Content-Md5": {"1B2M2Y8AsgTpgAmY7PhCfg=="}}, "a", "BadDigest"},
		{http.Header{"Content-Md5": {"YQ=="}}, "a", "InvalidDigest"},
		{http.Header{"X-Amz-Checksum-Adler32": {"YQ=="}}, "a", "InvalidRequest"},
		{http.Header{contentSHA256: {"STREAMING-UNSIGNED-PAYLOAD-TRAILER"}}, "0\r\n\r\n", "MissingContentLength"},
		{http.Header{"Content-Encoding": {"aws-chunked"}, "X-Amz-Decoded-Content-Length": {"0"}}, "0\r\n\r\n", "InvalidRequest"},
		{unsignedChunks(1, "x-amz-checksum-crc32"), "1\r\na\r\n0\r\n\r\n", "InvalidRequest"},
		{unsignedChunks(1, ""), "1\r\na\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n", "MalformedTrailerError"},
		{unsignedChunks(1, ""), "1\r\na\r\n0\r\n" + strings.Repeat("\r\n", 100), "MalformedTrailerError"},
		{unsignedChunks(2, ""), "1\r\na\r\n0\r\n\r\n", "IncompleteBody"},
		{unsignedChunks(1, ""), "2\r\nab\r\n0\r\n\r\n", "IncompleteBody"},
		{unsignedChunks(1, ""), "1\r\na\r\n", "IncompleteBody"},
		{unsignedChunks(1, ""), "1\r\nab\r\n0\r\n\r\n", "InvalidRequest"},
		{unsignedChunks(1, ""), "-1\r\n", "InvalidRequest"},
		{unsignedChunks(1, ""), strings.Repeat("0", 2*maxChunkLine), "InvalidRequest"},
	} {
		if _, err := readPayload(strings.NewReader(c.body), -1, c.header, nil); codeName(err) != c.want {
			t.Errorf("%v, %.60q: got %v, want %s", c.header, c.body, err, c.want)
		}
	}
}

func TestPayloadDecodesAnyChunking(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var data, body []byte
		for _, chunk := range rapid.SliceOf(rapid.SliceOfN(rapid.Byte(), 1, 40)).Draw(t, "chunks") {
			data, body = append(data, chunk...), fmt.Appendf(body, "%x\r\n%s\r\n", len(chunk), chunk)
		}
		reader := iotest.DataErrReader(iotest.OneByteReader(bytes.NewReader(append(body, "0\r\n\r\n"...))))
		if got, err := readPayload(reader, -1, unsignedChunks(len(data), ""), nil); err != nil || !bytes.Equal(got, data) {
			t.Fatalf("got %q, %v", got, err)
		}
	})
}

func FuzzChunkedPayload(f *testing.F) {
	f.Add([]byte("9\r\n123456789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n"))
	f.Add([]byte("4;chunk-signature=00\r\n1234\r\n5\r\n56789\r\n0\r\n"))
	f.Fuzz(func(t *testing.T, body []byte) {
		got, err := readPayload(bytes.NewReader(body), -1, unsignedChunks(9, "x-amz-checksum-crc32"), nil)
		if err == nil && len(got) != 9 || err != nil && toAPIError(err) == nil {
			t.Fatalf("got %q, %v", got, err)
		}
	})
}
