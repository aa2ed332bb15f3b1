package s3

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"hash/crc32"
	"net/http"
	"strings"

	"github.com/minio/crc64nvme"
)

// checksumPrefix and an algorithm's name make the name of a header or trailer.
const checksumPrefix = "x-amz-checksum-"

// algorithms holds the supported checksums by their lower-case names.
var algorithms = map[string]func() hash.Hash{
	"crc32":     func() hash.Hash { return crc32.NewIEEE() },
	"crc32c":    func() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) },
	"crc64nvme": func() hash.Hash { return crc64nvme.New() },
	"md5":       md5.New,
	"sha1":      sha1.New,
	"sha256":    sha256.New,
	"sha512":    sha512.New,
}

// checksum is the value of an x-amz-checksum-* header. The zero value means none.
type checksum struct {
	algorithm string
	value     string // base64; empty while it is expected in a trailer
}

// parseChecksum finds the checksum that a request has in a header or announces for its
// trailer.
func parseChecksum(h http.Header) (checksum, error) {
	var found []checksum
	for name, values := range h {
		if suffix, ok := strings.CutPrefix(name, "X-Amz-Checksum-"); ok && suffix != "Algorithm" && suffix != "Mode" && suffix != "Type" {
			found = append(found, checksum{strings.ToLower(suffix), strings.Join(values, ",")})
		}
	}
	if trailer := h.Get("X-Amz-Trailer"); trailer != "" {
		found = append(found, checksum{algorithm: strings.TrimPrefix(strings.ToLower(trailer), checksumPrefix)})
	}
	switch {
	case len(found) == 0:
		return checksum{}, nil
	case len(found) > 1:
		return checksum{}, invalidRequest.errorf("the request has %d x-amz-checksum-* values: send one", len(found))
	case algorithms[found[0].algorithm] == nil:
		return checksum{}, invalidRequest.errorf("the checksum %.40q is not supported: use CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256 or SHA512", found[0].algorithm)
	}
	return found[0], nil
}

// verify compares the checksum with the digest of the bytes received.
func (c checksum) verify(digest []byte) error {
	want, err := base64.StdEncoding.DecodeString(c.value)
	if err != nil || len(want) != len(digest) {
		return invalidRequest.errorf("%s%s is missing or not valid: give %d bytes in base64", checksumPrefix, c.algorithm, len(digest))
	}
	if !bytes.Equal(want, digest) {
		return badDigest.errorf("the bytes received do not match %s%s", checksumPrefix, c.algorithm)
	}
	return nil
}

func (c checksum) setHeader(h http.Header) {
	if c.algorithm != "" {
		h.Set(checksumPrefix+c.algorithm, c.value)
	}
}
