package s3

import (
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// What S3 knows about an object is kept in its user metadata, under names that begin with
// reservedPrefix. Older versions of FrameDB therefore read such an object like any other.
const (
	reservedPrefix = "framedb-"
	// metaSum is the checksum of the bytes that the next three entries describe. A program
	// that stores other bytes with the same metadata thus leaves no wrong ETag behind.
	metaSum      = reservedPrefix + "s3-xxh3"
	metaETag     = reservedPrefix + "s3-etag"
	metaChecksum = reservedPrefix + "s3-checksum" // <algorithm>:<base64>
	metaUpload   = reservedPrefix + "s3-upload"   // the ID of the multipart upload
	// metaKey is the key of the future object, in the record of a multipart upload.
	metaKey = reservedPrefix + "s3-key"

	// maxMetadata limits what a client may store, and leaves room for the entries above.
	maxMetadata = objects.MaxUserBytes - 1<<10
)

// defaultContentType is the type of an object that was stored without one.
const defaultContentType = "application/octet-stream"

// storedHeaders are kept with an object, each under reservedPrefix and its name. For
// content-encoding that is wire.MetaContentEncoding, which the REST API uses too.
var storedHeaders = []string{"cache-control", "content-disposition", "content-encoding", "content-language", "expires"}

// metadataOf returns the content type and the user metadata of a request.
func metadataOf(h http.Header) (objects.PutOptions, error) {
	user := map[string]string{}
	for name, values := range h {
		if name, ok := strings.CutPrefix(name, "X-Amz-Meta-"); ok {
			if name = strings.ToLower(name); strings.HasPrefix(name, reservedPrefix) {
				return objects.PutOptions{}, invalidArgument.errorf("metadata names that begin with %q are reserved: rename %.80q", reservedPrefix, name)
			}
			user[name] = strings.Join(values, ",")
		}
	}
	for _, name := range storedHeaders {
		value := strings.Join(h.Values(name), ",")
		if reservedPrefix+name == wire.MetaContentEncoding {
			value = withoutChunked(value)
		}
		if value != "" {
			user[reservedPrefix+name] = value
		}
	}
	if size := sizeOf(user); size > maxMetadata {
		return objects.PutOptions{}, metadataTooLarge.errorf("the metadata has %d bytes: at most %d are allowed", size, maxMetadata)
	}
	return objects.PutOptions{ContentType: h.Get("Content-Type"), User: user}, nil
}

func sizeOf(user map[string]string) (size int) {
	for name, value := range user {
		size += len(name) + len(value)
	}
	return size
}

// withoutChunked removes aws-chunked from a list of content encodings. It describes the
// request, not the object.
func withoutChunked(encodings string) string {
	list := slices.DeleteFunc(strings.Split(encodings, ","), func(e string) bool { return strings.TrimSpace(e) == "aws-chunked" })
	return strings.TrimSpace(strings.Join(list, ","))
}

// digests holds what S3 knows about the bytes of an object.
type digests struct {
	etag     string // without quotes
	checksum checksum
	upload   string
}

// digestsOf returns the stored digests. An object that S3 did not write has only an ETag.
// Its suffix tells clients that it is not an MD5.
func digestsOf(info *objects.Info) digests {
	sum := info.Sum.String()
	if info.User[metaSum] != sum || info.User[metaETag] == "" {
		return digests{etag: sum + "-1"}
	}
	d := digests{etag: info.User[metaETag], upload: info.User[metaUpload]}
	if algorithm, value, _ := strings.Cut(info.User[metaChecksum], ":"); algorithms[algorithm] != nil {
		d.checksum = checksum{algorithm, value}
	}
	return d
}

// entries returns the user metadata that records d for the bytes with this checksum.
func (d digests) entries(sum objects.Sum) map[string]string {
	user := map[string]string{metaSum: sum.String(), metaETag: d.etag, metaUpload: d.upload}
	if d.checksum.algorithm != "" {
		user[metaChecksum] = d.checksum.algorithm + ":" + d.checksum.value
	}
	maps.DeleteFunc(user, func(_, value string) bool { return value == "" })
	return user
}

func (d digests) quotedETag() string { return `"` + d.etag + `"` }

// modifiedAt returns when an object was stored, in the whole seconds of HTTP. A value that
// another program wrote has no such time, and gets the Unix epoch.
func modifiedAt(info *objects.Info) time.Time {
	return time.Unix(max(info.Modified.Unix(), 0), 0).UTC()
}

// setValidators sets the headers that a 304 response has too.
func setValidators(h http.Header, info *objects.Info) {
	h["ETag"] = []string{digestsOf(info).quotedETag()}
	h.Set("Last-Modified", modifiedAt(info).Format(http.TimeFormat))
}

// setMetadata sets the headers that describe an object.
func setMetadata(h http.Header, info *objects.Info) {
	setValidators(h, info)
	h.Set("Accept-Ranges", "bytes")
	// A stored page must not run scripts, which would have this endpoint's origin.
	h.Set("Content-Security-Policy", "sandbox")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Type", defaultContentType)
	if info.ContentType != "" {
		h.Set("Content-Type", info.ContentType)
	}
	if !info.Expires.IsZero() {
		h.Set("X-Amz-Expiration", fmt.Sprintf(`expiry-date="%s", rule-id="ttl"`, info.Expires.UTC().Format(http.TimeFormat)))
	}
	for name, value := range info.User {
		switch header, reserved := strings.CutPrefix(name, reservedPrefix); {
		case !reserved: // clients keep the case of the name, so bypass Header.Set
			h["x-amz-meta-"+name] = []string{mime.BEncoding.Encode("UTF-8", value)}
		case slices.Contains(storedHeaders, header):
			h.Set(header, value)
		}
	}
}
